package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// BootstrapFile is what Apache Kafka's format writes beside meta.properties before 4.4.
const BootstrapFile = bootstrapFile

// FormatOptions describe the content of a new metadata log.
type FormatOptions struct {
	// Voters is empty if they come from the settings (kraft.version 0), and for an observer.
	Voters []Voter
	// Bootstrap are the records for bootstrap.checkpoint, metadata.version first. The
	// first controller writes them to the log.
	Bootstrap []recordschema.MetadataRecord
	NowMs     int64
	// NewCluster is the operator's word that no voter has ever had metadata. This one then votes
	// without having heard that from all others.
	NewCluster bool
	// Joins is for a controller that enters a quorum of kraft.version 1 and learns the voters from its log. With
	// WantsVote, it adds itself to them.
	Joins, WantsVote bool
}

// Format creates the metadata log under dir with its bootstrap snapshot (KRaftVersion 1
// and Voters), and dir/bootstrap.checkpoint, as kafka-storage format
// --initial-controllers does. It leaves existing files alone, so an interrupted Format
// can be repeated.
func Format(fsys vfs.FS, dir string, o FormatOptions) error {
	logDir := filepath.Join(dir, logDirName)
	formatted, err := IsFormatted(fsys, dir)
	if err != nil {
		return err
	}
	// If the log was moved away, this file must come last again.
	if stale, _ := exists(fsys, filepath.Join(dir, bootstrapFile)); stale && !formatted && o.Joins {
		if err := removeDurably(fsys, dir, bootstrapFile); err != nil {
			return errorf("format: %w", err)
		}
	}
	if err := fsys.MkdirAll(logDir); err != nil {
		return fmt.Errorf("quorum: format: %w", err)
	}
	var set *voterSet
	if len(o.Voters) > 0 || o.Joins {
		set = &voterSet{voters: o.Voters, version: kraftVersion}
	}
	names, err := fsys.List(logDir)
	if err != nil {
		return errorf("format: %w", err)
	}
	if !slices.ContainsFunc(names, isBeyondStart) {
		if err := writeOnce(fsys, firstSnapshot(dir), o.NowMs, snapshotContent{lastTimestampMs: o.NowMs, voters: set}); err != nil {
			return err
		}
	}
	if o.NewCluster {
		if err := makeFounder(fsys, dir); err != nil {
			return err
		}
	}
	if o.WantsVote && !formatted {
		if err := checkpoint.WriteFile(fsys, filepath.Join(logDir, joinFile), nil); err != nil {
			return errorf("format: %w", err)
		}
	}
	boot := snapshotContent{records: func(yield func(recordschema.MetadataRecord) bool) {
		for _, r := range o.Bootstrap {
			if !yield(r) {
				return
			}
		}
	}}
	if err := fsys.SyncDir(dir); err != nil { // that file without the log's directory would look like a lost log
		return errorf("format: %w", err)
	}
	if err := writeOnce(fsys, filepath.Join(dir, bootstrapFile), o.NowMs, boot); err != nil {
		return err
	}
	// Fsync the entries of both directories. An earlier Format may have stopped before it
	// did this, so it is not skipped when the files exist.
	for _, d := range []string{dir, filepath.Dir(dir)} {
		if err := fsys.SyncDir(d); err != nil {
			return errorf("format: %w", err)
		}
	}
	return nil
}

// isBeyondStart reports whether a file is a snapshot or a segment at an offset above 0. A log that has one may have
// deleted its first snapshot.
func isBeyondStart(name string) bool {
	id, _ := parseSnapshotName(name)
	base, _, isSegment := segment.ParseName(name)
	return id.Offset > 0 || isSegment && base > 0
}

// makeFounder does what Node.markFounder does, unless dir was formatted before.
func makeFounder(fsys vfs.FS, dir string) error {
	logDir := filepath.Join(dir, logDirName)
	for _, path := range []string{filepath.Join(dir, bootstrapFile), filepath.Join(logDir, quorumStateFile)} {
		if ok, err := exists(fsys, path); ok || err != nil {
			return err
		}
	}
	return saveHardState(fsys, logDir, nil, -1, &voterSet{})
}

// removeDurably removes a file of dir, if it is there.
func removeDurably(fsys vfs.FS, dir, name string) error {
	if err := fsys.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(dir)
}

func exists(fsys vfs.FS, path string) (bool, error) {
	_, err := fsys.Stat(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, errorf("%w", err)
	}
	return err == nil, nil
}

// IsFormatted reports whether a Format of dir has finished, and its log is still there.
//
// Apache Kafka writes no bootstrap.checkpoint from 4.4 on (KIP-1170). Its log counts if it has been used or adopted,
// or if its first snapshot has the records of that file.
func IsFormatted(fsys vfs.FS, dir string) (bool, error) {
	logDir := filepath.Join(dir, logDirName)
	if ok, err := exists(fsys, logDir); !ok {
		return false, err
	}
	for _, path := range []string{filepath.Join(dir, bootstrapFile), filepath.Join(logDir, partitionMetadataFile), filepath.Join(logDir, durableEndFile)} {
		if ok, err := exists(fsys, path); ok || err != nil {
			return ok, err
		}
	}
	if used, err := hasSegment(fsys, logDir); used || err != nil {
		return used, err
	}
	records, err := ReadBootstrap(fsys, dir)
	return len(records) > 0, err
}

// hasSegment reports whether a log has been opened before. No format makes a segment.
func hasSegment(fsys vfs.FS, logDir string) (bool, error) {
	names, err := fsys.List(logDir)
	if err != nil {
		return false, errorf("%w", err)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		_, suffix, ok := segment.ParseName(name)
		return ok && suffix == segment.LogSuffix
	}), nil
}

// FromFormat reports whether a name in dir is one that an interrupted Format leaves.
func FromFormat(fsys vfs.FS, dir, name string) bool {
	if name != logDirName {
		return name == bootstrapFile+".part"
	}
	used, err := exists(fsys, filepath.Join(dir, logDirName, partitionMetadataFile)) // the first start writes it
	if err == nil && !used {
		used, err = hasSegment(fsys, filepath.Join(dir, logDirName))
	}
	return err == nil && !used
}

func writeOnce(fsys vfs.FS, path string, nowMs int64, c snapshotContent) error {
	_, err := fsys.Stat(path)
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("quorum: format: %w", err)
	}
	part := path + ".part"
	if err := writeSnapshotFile(fsys, part, 0, nowMs, c); err != nil {
		return err
	}
	return installSnapshot(fsys, part, path)
}

// ReadBootstrap returns the records with which an empty log begins. They are those of the first snapshot, where
// Apache Kafka 4.4 puts them, or else those of dir/bootstrap.checkpoint. Both files may be missing.
func ReadBootstrap(fsys vfs.FS, dir string) ([]recordschema.MetadataRecord, error) {
	// The log judges its own snapshots, and needs the first only while it has no other.
	if records, err := recordsOf(fsys, firstSnapshot(dir)); err == nil && len(records) > 0 {
		return records, nil
	}
	path := filepath.Join(dir, bootstrapFile)
	records, err := recordsOf(fsys, path)
	if isDamage(err) {
		return nil, replaceableError{fmt.Errorf("%w. Put %s back, or remove it if the cluster has run before: only the first start needs it", err, path)}
	}
	return records, err
}

func firstSnapshot(dir string) string {
	return filepath.Join(dir, logDirName, SnapshotID{}.name()+snapshotSuffix)
}

func recordsOf(fsys vfs.FS, path string) (_ []recordschema.MetadataRecord, err error) {
	r, err := openSnapshot(fsys, path, SnapshotID{})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	var out []recordschema.MetadataRecord
	for rec, err := range r.Records() {
		if err != nil {
			return nil, fmt.Errorf("quorum: %s: %w", filepath.Base(path), err)
		}
		out = append(out, rec)
	}
	return out, nil
}
