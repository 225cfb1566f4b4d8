package log

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/storage/segment"
	"github.com/tidemark-io/tidemark/internal/storage/segments"
	"github.com/tidemark-io/tidemark/internal/types"
	"github.com/tidemark-io/tidemark/internal/vfs"
)

// lostFile is an empty file in a data directory that has lost fsynced records. The proof of
// the loss is a recovery point, which the next checkpoint replaces. The file remembers it in
// case the process ends before the controller knows.
const lostFile = "lost-records"

// LostRecords reports whether a start has found fsynced records missing: a log ended below
// its recovery point, or was gone, or had whole batches behind damage, or the journal could not
// be used. Such a broker must not count as having complete replicas, however it was stopped.
// A crash in the middle of a truncation looks the same, and so may a power cut.
func (m *Manager) LostRecords() bool {
	return slices.ContainsFunc(m.dirs, func(d *dataDir) bool { return d.lost.Load() })
}

// ForgetLostRecords is called once the controller knows of the loss.
func (m *Manager) ForgetLostRecords() {
	for _, d := range m.dirs {
		if !d.lost.Swap(false) {
			continue
		}
		err := m.o.FS.Remove(d.dir.Join(lostFile))
		if err == nil {
			err = d.synced(d.syncNames(), "remove "+lostFile)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.logger.Warn("a marker was not removed, so the next start reports lost records again", "error", err)
		}
	}
}

// SetAsideBatches returns how many whole batches this start has taken out of the logs.
func (m *Manager) SetAsideBatches() int64 {
	var n int64
	for _, d := range m.dirs {
		n += d.asideBatches.Load()
	}
	return n
}

// noteAside counts what the recovery of a log has set aside.
func (d *dataDir) noteAside(a segments.Aside) {
	d.asideBatches.Add(a.Batches)
	if a.Path != "" {
		d.m.mu.Lock()
		defer d.m.mu.Unlock()
		d.m.strays = append(d.m.strays, a.Path)
	}
}

// noteLoss runs when the logs are loaded. names are the files of the data directory, and
// points the recovery points that the start found.
func (d *dataDir) noteLoss(names []string, points map[types.TopicPartition]int64) error {
	if slices.Contains(names, lostFile) {
		d.lost.Store(true)
		return nil
	}
	retired := map[types.TopicPartition]bool{}
	for _, name := range names {
		tp, suffix, err := ParseDirectoryName(name)
		if err == nil && d.stale[tp] && (suffix == deleteSuffix || suffix == futureSuffix || suffix == straySuffix && d.strayReaches(name, points[tp])) {
			retired[tp] = true
		}
	}
	lost := d.lost.Load() || d.stalePoints.Load()
	for tp := range d.stale {
		lost = lost || points[tp] > 0 && !retired[tp]
	}
	if !lost {
		return nil
	}
	return d.markLoss()
}

// strayReaches reports whether a stray directory has a log that ends at or above offset. Then
// it explains why a partition with that recovery point is gone. An older stray does not.
func (d *dataDir) strayReaches(name string, offset int64) bool {
	dir := d.dir.Join(name)
	files, err := d.m.o.FS.List(dir)
	if err != nil || !slices.Contains(files, logdir.PartitionMetadataFile) { // what recovery sets aside has none
		return false
	}
	for _, file := range slices.Backward(files) {
		if base, suffix, ok := segment.ParseName(file); ok && suffix == segment.LogSuffix {
			end, err := segment.FileEnd(d.m.o.FS, filepath.Join(dir, file), base)
			return err == nil && end >= offset
		}
	}
	return false
}

// markLoss remembers durably that the data directory has lost records.
func (d *dataDir) markLoss() error {
	d.lost.Store(true)
	f, err := d.m.o.FS.Create(d.dir.Join(lostFile))
	if vfs.IsShortage(err) {
		return nil // a full disk must not stop the start, and it keeps the old checkpoint too
	} else if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.syncNames())
}
