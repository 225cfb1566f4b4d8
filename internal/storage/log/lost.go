package log

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/tidemark-io/tidemark/internal/types"
	"github.com/tidemark-io/tidemark/internal/vfs"
)

// lostFile is an empty file in a data directory that has lost fsynced records. The proof of
// the loss is a recovery point, which the next checkpoint replaces. The file remembers it in
// case the process ends before the controller knows.
const lostFile = "lost-records"

// LostRecords reports whether a start has found fsynced records missing: a log ended below
// its recovery point, or was gone, or the journal could not be used. Such a broker must not
// count as having complete replicas, however it was stopped.
// A crash in the middle of a truncation looks the same.
func (m *Manager) LostRecords() bool {
	return slices.ContainsFunc(m.dirs, func(d *dataDir) bool { return d.lost.Load() })
}

// ForgetLostRecords is called once the controller knows of the loss.
func (m *Manager) ForgetLostRecords() {
	for _, d := range m.dirs {
		if !d.lost.Swap(false) {
			continue
		}
		if err := m.o.FS.Remove(d.dir.Join(lostFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.logger.Warn("a marker was not removed, so the next start reports lost records again", "error", err)
		}
	}
}

// noteLoss runs when the logs are loaded. names are the files of the data directory, and
// points the recovery points that the start found.
func (d *dataDir) noteLoss(names []string, points map[types.TopicPartition]int64) error {
	lost, marked := d.lost.Load() || d.stalePoints.Load(), slices.Contains(names, lostFile)
	deleted := map[types.TopicPartition]bool{}
	for _, name := range names {
		if tp, suffix, err := ParseDirectoryName(name); err == nil && suffix == deleteSuffix {
			deleted[tp] = true
		}
	}
	for tp := range d.stale {
		lost = lost || points[tp] > 0 && !deleted[tp]
	}
	d.lost.Store(lost || marked)
	if !lost || marked {
		return nil
	}
	f, err := d.m.o.FS.Create(d.dir.Join(lostFile))
	if vfs.IsShortage(err) {
		return nil // a full disk must not stop the start, and it keeps the old checkpoint too
	} else if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.syncNames())
}
