package log

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Delete deletes a partition. Its directory is renamed to "topic-partition.id-delete" at
// once and removed after the delete delay. Deleting an unknown partition is no error.
func (m *Manager) Delete(tp types.TopicPartition) error { return m.retire(tp, deleteSuffix) }

// MarkStray takes a partition out of service that is not in the metadata. Its directory
// is renamed to "topic-partition.id-stray" and kept.
func (m *Manager) MarkStray(tp types.TopicPartition) error { return m.retire(tp, straySuffix) }

func (m *Manager) retire(tp types.TopicPartition, suffix string) error {
	defer m.lock(tp)()
	l, ok := m.Get(tp)
	if !ok {
		return nil
	}
	if f := l.Future(); f != nil { // first, because a start takes a copy without its source for a loss
		if err := f.discard(); err != nil {
			f.log.home.logger.Warn("the copy of a deleted partition was not removed", "partition", tp.String(), "error", err)
		}
	}
	return m.retireLog(l, suffix)
}

func (m *Manager) retireLog(l *Log, suffix string) error {
	d := l.home
	m.mu.Lock()
	m.leave(l)
	m.mu.Unlock()
	if suffix == straySuffix {
		_ = l.syncJournaled() // no start restores a stray; a failure takes the directory offline
	}
	l.abandon()
	d.noteStale(l.tp)
	// A power cut can undo the rename before it is fsynced. The next start then finds a
	// log that is not in the metadata and marks it as stray.
	before := l.dir.Path()
	err := l.rename(retiredName(l.tp, suffix))
	if l.dir.Path() != before {
		d.retired(l, suffix)
	}
	return err
}

// hasRetired reports whether a deleted or stray directory of a partition may be on the disk.
func (d *dataDir) hasRetired(tp types.TopicPartition) bool {
	d.mu.Lock()
	deleted := d.deleted[tp] > 0
	d.mu.Unlock()
	d.m.mu.RLock()
	defer d.m.mu.RUnlock()
	prefix := d.dir.Join(tp.String()) + "."
	return deleted || slices.ContainsFunc(d.m.strays, func(path string) bool { return strings.HasPrefix(path, prefix) })
}

// countDeleted notes that a partition has more or fewer directories that wait for their removal.
func (d *dataDir) countDeleted(tp types.TopicPartition, more int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.deleted[tp] += more
	if d.deleted[tp] == 0 {
		delete(d.deleted, tp)
	}
}

func (d *dataDir) noteStale(tp types.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stale[tp] = true
}

// retired is called when a log has left the table and its directory has its new name.
func (d *dataDir) retired(l *Log, suffix string) {
	d.noteStale(l.tp)
	d.checkpointWithin(startDelayMs)
	if suffix == deleteSuffix {
		d.removeTree(l.tp, l.dir.Path())
	} else {
		d.m.mu.Lock()
		d.m.strays = append(d.m.strays, l.dir.Path())
		d.m.mu.Unlock()
	}
	d.logger.Info("took a partition out of service", "partition", l.tp.String(), "directory", l.dir.Path())
}
