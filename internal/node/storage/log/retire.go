package log

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Delete deletes a partition. Its directory is renamed to "topic-partition.id-delete" at
// once and removed after the delete delay. Deleting an unknown partition is no error.
// After a shortage the log is out of service all the same, and the rename follows when it can.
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
	// If the process ends before the rename is fsynced, the next start may find a log that is not in
	// the metadata, and marks it as stray.
	before := l.dir.Path()
	return d.retireDirectory(l.tp, func() error {
		if l.dir.Path() != before {
			return l.syncRename()
		}
		err := l.rename(retiredName(l.tp, suffix))
		if l.dir.Path() != before {
			d.retired(l, suffix)
		}
		return err
	})
}

// undoCreate removes the directory of a log that could not be created. The next try may choose another data directory.
func (d *dataDir) undoCreate(tp types.TopicPartition, path string) {
	_ = d.retireDirectory(tp, func() error { // a shortage only delays it, and any other error takes the directory offline
		if err := d.m.o.FS.RemoveAll(path); err != nil {
			return d.storage(err, "remove "+path)
		}
		return d.synced(d.syncNames(), "sync the removal of "+path)
	})
}

// retirement is a partition directory without a log in service that has yet to lose its name.
type retirement struct {
	home *dataDir
	// finish durably renames or removes the directory. After a shortage it may be called again.
	finish func() error
}

// retireDirectory calls finish, and after a shortage again until it succeeds. The caller holds the lock of the partition.
func (d *dataDir) retireDirectory(tp types.TopicPartition, finish func() error) error {
	m, err := d.m, finish()
	if vfs.IsShortage(err) {
		m.mu.Lock()
		m.retirements[tp] = append(m.retirements[tp], retirement{d, finish})
		m.mu.Unlock()
		m.retryRetirements(d, tp)
	}
	return err
}

// finishRetirements does what a shortage has left of the retirements of a partition. No new log may be created before
// that, because a start cannot choose between two. The caller holds the lock of the partition.
func (m *Manager) finishRetirements(tp types.TopicPartition) (err error) {
	m.mu.RLock()
	waiting := m.retirements[tp]
	m.mu.RUnlock()
	if len(waiting) == 0 {
		return nil
	}
	var left []retirement
	for _, r := range waiting {
		if r.home.err() != nil {
			continue // see supersededBy
		}
		if short := r.finish(); vfs.IsShortage(short) {
			left = append(left, r)
			err = short
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.retirements[tp] = left
	if len(left) == 0 {
		delete(m.retirements, tp)
	}
	return err
}

// retryRetireMs is how long a retirement waits for its next try.
const retryRetireMs = 500

func (m *Manager) retryRetirements(d *dataDir, tp types.TopicPartition) {
	d.later(retryRetireMs, func() error {
		defer m.lock(tp)()
		if m.finishRetirements(tp) != nil {
			m.retryRetirements(d, tp)
		}
		return nil
	})
}

func (m *Manager) noteStray(path string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.strays = append(m.strays, path)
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
		d.m.noteStray(l.dir.Path())
	}
	d.logger.Info("took a partition out of service", "partition", l.tp.String(), "directory", l.dir.Path())
}
