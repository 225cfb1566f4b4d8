package server

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A disk that is not mounted looks like a new one, and lost metadata like a cluster that has not begun. Only the
// node's other directories tell them apart. So everything that formats a directory or founds a cluster asks here first.

// dirContents is what a directory holds. It is read without the lock, and nothing is changed for it.
type dirContents struct {
	path string
	// err is set if the directory cannot be read. It may hold anything then.
	err       error
	missing   bool
	formatted bool
	// former is set if the node has had this directory before another took its place. Only readDoubt finds that out.
	former bool
	// used is true if it holds more than an interrupted format leaves.
	used        bool
	metadataLog bool
	// partition is the name of one partition that is in service, or "".
	partition string
	// unownedLog is set if the directory is not formatted, and has a partition with a segment.
	unownedLog bool
	names      []string
}

// lacksOwner reports whether the directory has logs, and no meta.properties.
func (d dirContents) lacksOwner() bool {
	return d.err == nil && !d.formatted && (d.metadataLog || d.unownedLog)
}

// isEmpty reports whether the directory is missing, or holds nothing of a node.
func (d dirContents) isEmpty() bool { return d.err == nil && !d.formatted && !d.lacksOwner() }

// hasOnlyOwner reports whether a directory has meta.properties, and no trace of a start. What else Kafka's format leaves,
// or an interrupted completeBrokerFormat, does not count.
func (s *base) hasOnlyOwner(d dirContents) bool {
	if d.err != nil || !d.formatted || d.metadataLog || slices.Contains(d.names, logdir.RecordFile) {
		return false
	}
	harmless := []string{quorum.BootstrapFile, inventory.LostFile, inventory.LostFile + checkpoint.TempSuffix}
	return !slices.ContainsFunc(d.names, func(name string) bool {
		return !logdir.FromFormat(name) && !quorum.FromFormat(s.fs, d.path, name) && !slices.Contains(harmless, name)
	})
}

// contents describes all directories of a node.
type contents struct {
	dirs     []dirContents
	metadata dirContents // that of metadata.log.dir, which is in dirs too
}

func (s *base) readContents() (c contents) {
	for _, path := range s.directories() {
		d := s.readDirContents(path)
		c.dirs = append(c.dirs, d)
		if filepath.Clean(path) == filepath.Clean(s.cfg.MetadataDir) {
			c.metadata = d
		}
	}
	return c
}

func (s *base) readDirContents(path string) dirContents {
	d := dirContents{path: path}
	names, err := s.fs.List(path)
	if errors.Is(err, fs.ErrNotExist) {
		d.missing = true
		return d
	}
	if err == nil {
		d.metadataLog, err = quorum.IsFormatted(s.fs, path)
	}
	d.err, d.names = err, names
	d.formatted = slices.Contains(names, logdir.MetaPropertiesFile)
	d.used = slices.ContainsFunc(names, func(name string) bool {
		return !logdir.FromFormat(name) && !quorum.FromFormat(s.fs, path, name)
	})
	if i := slices.IndexFunc(names, isPartition); i >= 0 && d.formatted {
		d.partition = names[i]
	}
	d.unownedLog = !d.formatted && slices.ContainsFunc(names, func(name string) bool {
		return isPartition(name) && s.hasSegment(filepath.Join(path, name))
	})
	return d
}

// hasSegment tells a partition from somebody's directory that is only named like one.
func (s *base) hasSegment(dir string) bool {
	names, _ := s.fs.List(dir) // what cannot be listed is none
	return slices.ContainsFunc(names, func(name string) bool {
		_, suffix, ok := segment.ParseName(name)
		return ok && suffix == segment.LogSuffix
	})
}

func isPartition(name string) bool {
	tp, _, err := inventory.ParseDirectoryName(name)
	return err == nil && tp.Topic != types.ClusterMetadataTopic && !inventory.IsRetired(name)
}

func (c contents) find(match func(dirContents) bool) (dirContents, bool) {
	if i := slices.IndexFunc(c.dirs, match); i >= 0 {
		return c.dirs[i], true
	}
	return dirContents{}, false
}

func (c contents) paths(match func(dirContents) bool) (paths []string) {
	for _, d := range c.dirs {
		if match(d) {
			paths = append(paths, d.path)
		}
	}
	return paths
}

// readDoubt returns the directories, and what the other nodes could settle about them.
func (s *base) readDoubt() (contents, doubt) {
	c := s.readContents()
	former := logdir.Former(s.fs, c.paths(func(d dirContents) bool { return d.formatted }))
	for i, d := range c.dirs {
		c.dirs[i].former = slices.Contains(former, d.path)
	}
	c.metadata.former = slices.Contains(former, c.metadata.path)
	return c, c.doubt(s.cfg.DataDirs)
}

// doubt returns what the other nodes could settle about these directories. dataDirs is log.dirs.
func (c contents) doubt(dataDirs []string) doubt {
	empty := c.paths(dirContents.isEmpty)
	hasDiskLeft := slices.ContainsFunc(dataDirs, func(path string) bool { return !slices.Contains(empty, path) })
	_, unreadable := c.find(func(d dirContents) bool { return d.err != nil })
	_, hasMetadataLog := c.find(func(d dirContents) bool { return d.metadataLog })
	_, hasFormer := c.find(func(d dirContents) bool { return d.former })
	_, unfit := c.find(func(d dirContents) bool { return !d.formatted && (d.missing || d.used) })
	switch {
	case unreadable:
		return noDoubt
	case len(empty) > 0 && hasDiskLeft && !c.metadata.isEmpty():
		return doubtEmptyDisk
	case len(empty) > 0 && (unfit || c.metadata.isEmpty() && hasMetadataLog):
		return noDoubt
	case len(empty) > 0:
		return doubtVitalDisk
	case len(c.paths(dirContents.lacksOwner)) > 0:
		return doubtOwner
	case hasFormer:
		return doubtFormerDisk
	case !c.metadata.metadataLog && (c.metadata.used || slices.Contains(c.metadata.names, logdir.RecordFile)):
		return doubtMetadataLog
	}
	return noDoubt
}

// unformatted returns a directory that is known to have no meta.properties.
func (c contents) unformatted() (dirContents, bool) {
	return c.find(func(d dirContents) bool { return !d.formatted && d.err == nil })
}

func (c contents) withPartitions() (dirContents, bool) {
	return c.find(func(d dirContents) bool { return d.partition != "" })
}

// lacksMetadataLog reports whether the metadata log is known to be missing.
func (c contents) lacksMetadataLog() bool { return !c.metadata.metadataLog && c.metadata.err == nil }

// checkNewMetadataLog refuses a new metadata log that would hide data, whoever asks for it. founds is set if the node
// would begin a cluster on its own word. Other voters learn from each other whether there is one (quorum/catchup.go).
func (c contents) checkNewMetadataLog(founds bool) error {
	if !c.lacksMetadataLog() {
		return nil
	}
	if old, ok := c.find(func(d dirContents) bool { return d.metadataLog }); ok {
		return fmt.Errorf("%w: %s has no metadata log, but %s has one; set metadata.log.dir=%[3]s to go on with it. "+
			"If it is outdated, move its %s-0 out of the node's directories", config.ErrRefused, c.metadata.path, old.path, types.ClusterMetadataTopic)
	}
	if data, ok := c.withPartitions(); ok && founds {
		return fmt.Errorf("%w: %s has no metadata log, but %s holds partitions, such as %s, which a new cluster would not know; "+
			"mount the disk that has the metadata, or restore it (docs/operations/backup.md). To give those records up, empty all directories of this node",
			config.ErrRefused, c.metadata.path, data.path, data.partition)
	}
	return nil
}

// checkUnattendedFormat refuses to format anything at the start of a node that has run before.
func (c contents) checkUnattendedFormat() error {
	if empty, ok := c.unformatted(); ok && !empty.used { // opening it names the files that are in the way
		if other, ok := c.find(func(d dirContents) bool { return d.formatted && d.used }); ok {
			return needsFormatError(fmt.Sprintf("%s is empty or missing, but %s holds data of this node", empty.path, other.path))
		}
		if other, ok := c.find(func(d dirContents) bool { return d.err != nil }); ok {
			return needsFormatError(fmt.Sprintf("%s is empty or missing, and %s may hold data of this node (%v)", empty.path, other.path, other.err))
		}
	}
	if data, ok := c.withPartitions(); ok && c.lacksMetadataLog() {
		return needsFormatError(fmt.Sprintf("%s has no metadata log, but %s holds partitions, such as %s", c.metadata.path, data.path, data.partition))
	}
	return nil
}

// needsFormatError is config.ErrNeedsFormat for a node that formats itself at its first start. It says what was found.
type needsFormatError string

func (e needsFormatError) Error() string {
	return string(e) + "; a node that has run before formats nothing by itself, because a disk that is not mounted looks like a new one"
}

func (needsFormatError) Is(target error) bool { return target == config.ErrNeedsFormat }
