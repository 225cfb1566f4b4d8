package log

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// While a data directory is offline, nothing can delete a log in it. If its partition is reassigned away and back, or its
// topic is made anew, the broker creates a second log in another data directory, and the next start finds both. So a log
// that is created while data directories are offline names them in a file, each with the generation of its copy of the
// node's record. Every start raises that generation. If it is still the same, the log there has not been in service
// since, and is set aside.

// supersedesFile is an offset checkpoint with a noderecord.Stamp for each of those data directories.
const supersedesFile = "supersedes"

// The offset of a row says which log in that data directory is superseded.
const (
	// logOfOtherTopic is for a log whose data directory the broker has chosen. The metadata may still mean the other one.
	logOfOtherTopic = 0
	// anyLog is for a log whose data directory the metadata has named.
	anyLog = 1
)

// supersededBy returns the rows for a log that is created now. named is set if the metadata has named its data directory.
func (m *Manager) supersededBy(home *dataDir, named bool) map[types.TopicPartition]int64 {
	var which int64 = logOfOtherTopic
	if named {
		which = anyLog
	}
	rows := map[types.TopicPartition]int64{}
	for _, other := range home.dir.RecordedDirectories() {
		if m.isOffline(other) {
			rows[noderecord.Stamp(other.ID, other.Generation)] = which
		}
	}
	return rows
}

// isOffline reports whether a recorded directory has failed, at the start or since, or is no longer in the settings.
func (m *Manager) isOffline(recorded noderecord.Directory) bool {
	if i := slices.IndexFunc(m.dirs, func(d *dataDir) bool { return d.dir.ID == recorded.ID }); i >= 0 {
		return m.dirs[i].err() != nil
	}
	return recorded.Generation > 0 // a directory with only the metadata log has none
}

// makeDirectory creates the directory of a new log. No crash leaves it without the rows of supersededBy.
func (d *dataDir) makeDirectory(tp types.TopicPartition, path string, superseded map[types.TopicPartition]int64) error {
	fsys := d.m.o.FS
	if len(superseded) == 0 {
		return fsys.MkdirAll(path)
	}
	draft := d.dir.Join(retiredName(tp, deleteSuffix)) // a start removes it
	err := fsys.MkdirAll(draft)
	if err == nil {
		err = checkpoint.WriteOffsets(fsys, filepath.Join(draft, supersedesFile), superseded)
	}
	if err == nil {
		err = fsys.Rename(draft, path)
	}
	if err != nil {
		_ = fsys.RemoveAll(draft)
	}
	return err
}

// leaveOutSuperseded takes the logs out of the inventories that another one supersedes. It changes no file.
func leaveOutSuperseded(inventories []*inventory) {
	for _, newer := range inventories {
		for _, older := range inventories {
			for tp, src := range newer.logs {
				if older != newer && older.knows(tp) && newer.supersedes(src, older) {
					older.leaveOut(tp)
				}
			}
		}
	}
}

// knows is also true if only the row or the journal is left of a log. A start may have ended after it set the log aside.
func (inv *inventory) knows(tp types.TopicPartition) bool {
	return inv.logs[tp] != nil || inv.journaled[tp] != nil || inv.known.Partitions.Get(tp) != noderecord.Partition{}
}

func (inv *inventory) leaveOut(tp types.TopicPartition) {
	if src := inv.logs[tp]; src != nil {
		inv.superseded = append(inv.superseded, src)
	}
	delete(inv.logs, tp)
	delete(inv.journaled, tp)
	inv.known.Partitions.Delete(tp)
	inv.d.noteStale(tp)
	inv.d.staleRows.Store(true)
}

// supersedes reports whether src, a log of this data directory, has taken the place of the one in older.
func (inv *inventory) supersedes(src *source, older *inventory) bool {
	oldID := older.known.Partitions.Get(src.tp).TopicID
	if old := older.logs[src.tp]; old != nil {
		oldID = old.topicID
	}
	rows, err := checkpoint.ReadOffsets(inv.d.m.o.FS, filepath.Join(src.path, supersedesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		inv.d.logger.Warn("a file that tells two logs of a partition apart cannot be read", "error", err)
	}
	which, listed := rows[noderecord.Stamp(older.d.dir.ID, older.known.Generation)]
	return listed && (which == anyLog || !src.topicID.MayBe(oldID))
}

// setSupersededAside renames those logs to strays. After an error the data directory must stay offline, even for a
// shortage, because its next checkpoint would take the proof away.
func (inv *inventory) setSupersededAside() error {
	d := inv.d
	if len(inv.superseded) == 0 {
		return nil
	}
	for _, src := range inv.superseded {
		to := d.dir.Join(retiredName(src.tp, straySuffix))
		if err := d.m.o.FS.Rename(src.path, to); err != nil {
			return err
		}
		d.m.noteStray(to)
		d.logger.Warn("a partition has got a new log in another data directory while this one was offline; "+
			"the old directory is renamed and kept, remove it when nobody needs the data", "partition", src.tp.String(), "directory", to)
	}
	return d.syncNames()
}
