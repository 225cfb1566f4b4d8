package quorum

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// KafkaLog is what the metadata log of a stopped controller of Apache Kafka amounts to. All of it counts,
// committed or not, as it would if that controller were elected.
type KafkaLog struct {
	End   SnapshotID
	Image *image.Image

	voters          voterSet
	lastTimestampMs int64
}

// VoterIDs returns the voters that the log records. There are none if they are in the settings.
func (l *KafkaLog) VoterIDs() []int32 { return nodeIDs(l.voters.voters) }

// kafkaReplay builds a KafkaLog.
type kafkaReplay struct {
	KafkaLog
	fs    vfs.FS
	state *image.State
	// held has the records of an open transaction (KIP-868), and is nil outside of one.
	held []recordschema.MetadataRecord
	// untilLevel ends the replay with errLevelReached at that metadata.version, unless it is 0.
	untilLevel int16
}

var errLevelReached = errors.New("the level is reached")

// LevelBelow returns the metadata.version of the log under dir if it is lower than want, and otherwise 0. It writes
// nothing, and reads only until it has seen that level. What cannot be read is left for Open to judge.
func LevelBelow(fsys vfs.FS, dir string, want int16) int16 {
	r := &kafkaReplay{fs: fsys, state: image.NewState(image.Empty()), untilLevel: want}
	if err := r.read(dir); err == nil && r.state.Current().Features.MetadataVersion() == 0 {
		records, _ := ReadBootstrap(fsys, dir) // with which the log will begin
		_ = r.replay(records...)
	}
	if level := r.state.Current().Features.MetadataVersion(); level < want {
		return level
	}
	return 0
}

// ReadKafkaLog reads the newest snapshot under dir and the batches after it. Unlike Open it repairs
// nothing and writes nothing, so that Kafka can go on.
func ReadKafkaLog(fsys vfs.FS, dir string) (*KafkaLog, error) {
	r := &kafkaReplay{fs: fsys, state: image.NewState(image.Empty())}
	if err := r.read(dir); err != nil {
		return nil, err
	}
	return r.finish()
}

func (r *kafkaReplay) read(dir string) error {
	dir = filepath.Join(dir, logDirName)
	names, err := r.fs.List(dir)
	if err != nil {
		return errorf("%w", err)
	}
	var snaps []SnapshotID
	var bases []int64
	for _, name := range names {
		if id, ok := parseSnapshotName(name); ok {
			snaps = append(snaps, id)
		} else if base, _, ok := segment.ParseName(name); ok && filepath.Ext(name) == ".log" {
			bases = append(bases, base)
		}
	}
	if len(snaps) > 0 {
		id := slices.MaxFunc(snaps, SnapshotID.compare)
		if err := r.snapshot(filepath.Join(dir, id.name()+snapshotSuffix), id); err != nil {
			return err
		}
	}
	for i, base := range bases {
		if i+1 < len(bases) && bases[i+1] <= r.End.Offset {
			continue
		}
		if err := r.segment(filepath.Join(dir, segment.FileName(base, ".log"))); err != nil {
			return err
		}
	}
	return nil
}

// readKafkaSnapshot reads a file that KafkaLog.Save has written.
func readKafkaSnapshot(fsys vfs.FS, path string, id SnapshotID) (*KafkaLog, error) {
	r := &kafkaReplay{fs: fsys, state: image.NewState(image.Empty())}
	if err := r.snapshot(path, id); err != nil {
		return nil, err
	}
	return r.finish()
}

func (r *kafkaReplay) finish() (*KafkaLog, error) {
	if r.held != nil {
		return nil, errorf("the metadata log ends within a transaction, at offset %d", r.End.Offset)
	}
	r.Image = r.state.Image(r.End.Offset-1, r.End.Epoch)
	return &r.KafkaLog, nil
}

func (r *kafkaReplay) snapshot(path string, id SnapshotID) (err error) {
	s, err := openSnapshot(r.fs, path, id)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	r.voters.apply(s.control, true)
	r.End, r.lastTimestampMs = id, s.LastContainedLogTimestampMs
	if id.isBootstrap() { // its records are a proposal for the log
		return nil
	}
	for rec, err := range s.Records() {
		if err == nil {
			err = r.replay(rec)
		}
		if err != nil {
			return errorf("snapshot %s: %w", path, err)
		}
	}
	return nil
}

func (r *kafkaReplay) segment(path string) (err error) {
	f, err := r.fs.Open(path)
	if err != nil {
		return errorf("%w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	file := SnapshotReader{file: f} // a segment is a row of batches too
	if file.SizeBytes, err = f.Size(); err != nil {
		return errorf("%w", err)
	}
	for pos := int64(0); pos < file.SizeBytes; {
		b, err := file.batchAt(pos)
		if err == nil && b.NextOffset() > r.End.Offset {
			err = r.batch(b)
		}
		if err != nil {
			return errorf("%s cannot be read from byte %d on: %w", path, pos, err)
		}
		pos += int64(len(b))
	}
	return nil
}

func (r *kafkaReplay) batch(b record.Batch) error {
	if b.BaseOffset() != r.End.Offset || b.PartitionLeaderEpoch() < r.End.Epoch {
		return errorf("a batch of epoch %d at offset %d does not follow epoch %d up to offset %d", b.PartitionLeaderEpoch(), b.BaseOffset(), r.End.Epoch, r.End.Offset)
	}
	r.End, r.lastTimestampMs = SnapshotID{b.NextOffset(), b.PartitionLeaderEpoch()}, b.MaxTimestamp()
	if b.IsControl() {
		records, err := controlRecords(b)
		r.voters.apply(records, true)
		return err
	}
	decoded, err := decodeBatch(b)
	if err != nil {
		return err
	}
	return r.replay(decoded.Records...)
}

func (r *kafkaReplay) replay(records ...recordschema.MetadataRecord) (err error) {
	for _, rec := range records {
		switch held := r.held; rec.(type) {
		case *recordschema.BeginTransactionRecord:
			r.held = []recordschema.MetadataRecord{}
		case *recordschema.AbortTransactionRecord:
			r.held = nil
		case *recordschema.EndTransactionRecord:
			r.held = nil
			err = r.replay(held...)
		default:
			if held != nil {
				r.held = append(held, rec)
			} else {
				err = r.state.Replay(rec)
			}
		}
		if err == nil && r.untilLevel > 0 && r.state.Current().Features.MetadataVersion() >= r.untilLevel {
			err = errLevelReached
		}
		if err != nil {
			return err
		}
	}
	return nil
}
