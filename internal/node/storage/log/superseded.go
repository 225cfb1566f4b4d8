package log

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// supersededBy returns the data directories that are away, for a log that is created now. named is set if the metadata
// has named its data directory.
func (m *Manager) supersededBy(home *dataDir, tp types.TopicPartition, topicID types.UUID, named bool) inventory.Superseded {
	away := inventory.Superseded{}
	for _, other := range home.dir.RecordedDirectories() {
		i := slices.IndexFunc(m.dirs, func(d *dataDir) bool { return d.dir.ID == other.ID })
		failed := i >= 0 && m.dirs[i].err() != nil
		unopened := i < 0 && other.Generation > 0 // a directory with only the metadata log has no generation
		switch {
		case !failed && !unopened:
		case named || m.o.HasPeerCopy != nil && m.o.HasPeerCopy(tp, topicID):
			away[other] = inventory.AnyLog
		default:
			away[other] = inventory.LogOfOtherTopic
		}
	}
	return away
}

// makeDirectory creates the directory of a new log. A link of that name that leads nowhere becomes a stray.
func (d *dataDir) makeDirectory(tp types.TopicPartition, path string, topicID types.UUID, superseded inventory.Superseded) error {
	err := d.makeDirectoryAt(tp, path, topicID, superseded)
	if err == nil || !d.isDanglingLink(path) {
		return err
	}
	to := d.dir.Join(retiredName(tp, straySuffix))
	if err := d.m.o.FS.Rename(path, to); err != nil {
		return err
	}
	d.logger.Warn("a link that leads nowhere had the name of a partition, and is renamed", "partition", tp.String(), "link", to)
	return d.makeDirectoryAt(tp, path, topicID, superseded)
}

// makeDirectoryAt leaves no directory without the rows of superseded, whenever a crash comes. Nor is it then without the
// topic id, which those rows compare.
func (d *dataDir) makeDirectoryAt(tp types.TopicPartition, path string, topicID types.UUID, superseded inventory.Superseded) error {
	fsys := d.m.o.FS
	if len(superseded) == 0 {
		return fsys.MkdirAll(path)
	}
	draft := d.dir.Join(retiredName(tp, deleteSuffix)) // a start removes it
	err := fsys.MkdirAll(draft)
	if err == nil && !topicID.IsZero() {
		err = logdir.WritePartitionMetadata(fsys, draft, topicID)
	}
	if err == nil {
		err = logdir.SyncPartitionMetadata(fsys, draft)
	}
	if err == nil {
		err = superseded.Write(fsys, draft)
	}
	if err == nil {
		err = fsys.Rename(draft, path)
	}
	if err != nil {
		_ = fsys.RemoveAll(draft)
	}
	return err
}

func (d *dataDir) isDanglingLink(path string) bool {
	if _, err := d.m.o.FS.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	names, _ := d.m.o.FS.List(d.dir.Path) // the caller has an error already
	return slices.ContainsFunc(names, func(name string) bool { return d.dir.Join(name) == path })
}
