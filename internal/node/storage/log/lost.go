package log

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// lostFile is in a data directory that has lost fsynced records. The proof of the loss is a
// recovery point, which the next checkpoint replaces. The file remembers it in case the process
// ends before the controller knows. It lists the partitions, as an offset checkpoint does. If it
// lists none, any of them may have lost records. Older releases read it that way always.
const lostFile = "lost-records"

// MaxNamedLosses is how many partitions a Loss names. A disk with more damage is trusted nowhere.
const MaxNamedLosses = 1000

// Loss says which logs miss fsynced records.
type Loss struct {
	// Anywhere is set if that may be any log. Partitions is empty then.
	Anywhere   bool
	Partitions map[types.TopicPartition]bool
}

// Any reports whether there is a loss.
func (l Loss) Any() bool { return l.Anywhere || len(l.Partitions) > 0 }

// add reports whether the loss is news.
func (l *Loss) add(tp types.TopicPartition) bool {
	switch {
	case l.Anywhere || l.Partitions[tp]:
		return false
	case len(l.Partitions) == MaxNamedLosses:
		*l = Loss{Anywhere: true}
	case l.Partitions == nil:
		l.Partitions = map[types.TopicPartition]bool{tp: true}
	default:
		l.Partitions[tp] = true
	}
	return true
}

// lossRecord is the Loss of a data directory, and the state of its lostFile.
type lossRecord struct {
	mu      sync.Mutex // held while the file is written
	loss    Loss
	unsaved bool
	// announced: see lossWasAnnounced.
	announced bool
}

// LostRecords returns the logs in which a start has found fsynced records missing: one ended below
// its recovery point, or was gone, or had whole batches behind damage. If the journal is damaged,
// it may be any. Such a replica must not count as complete, however its broker was stopped.
// A crash in the middle of a truncation looks the same, and so may a power cut.
func (m *Manager) LostRecords() (all Loss) {
	for _, d := range m.dirs {
		d.lost.mu.Lock()
		if d.lost.loss.Anywhere {
			all = Loss{Anywhere: true}
		}
		for tp := range d.lost.loss.Partitions {
			all.add(tp)
		}
		d.lost.mu.Unlock()
	}
	return all
}

// ForgetLostRecords is called once the controller knows of the loss.
func (m *Manager) ForgetLostRecords() {
	for _, d := range m.dirs {
		if err := d.forgetLoss(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.logger.Warn("a marker was not removed, so the next start reports lost records again", "error", err)
		}
	}
}

func (d *dataDir) forgetLoss() error {
	d.lost.mu.Lock()
	found := d.lost.loss.Any()
	d.lost.loss = Loss{}
	d.lost.unsaved = false
	d.lost.mu.Unlock()
	if !found {
		return nil
	}
	if err := d.m.o.FS.Remove(d.dir.Join(lostFile)); err != nil {
		return err
	}
	return d.synced(d.syncNames(), "remove "+lostFile)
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

// readLoss takes over what an earlier start has found and not reported. It runs before any log
// is loaded. names are the files of the data directory.
func (d *dataDir) readLoss(names []string) error {
	if !slices.Contains(names, lostFile) {
		return nil
	}
	listed, err := checkpoint.ReadOffsets(d.m.o.FS, d.dir.Join(lostFile))
	d.lost.mu.Lock()
	defer d.lost.mu.Unlock()
	d.lost.loss.Anywhere = len(listed) == 0
	d.lost.announced = len(listed) == 0
	for tp := range listed {
		d.lost.loss.add(tp)
		d.logger.Error("an earlier start has found that a partition has lost records, and has ended before the controller knew", "partition", tp.String())
	}
	if errors.Is(err, checkpoint.ErrCorrupt) {
		return nil
	}
	return err
}

// lossWasAnnounced reports whether the start has found a lostFile that counts for all partitions.
func (d *dataDir) lossWasAnnounced() bool {
	d.lost.mu.Lock()
	defer d.lost.mu.Unlock()
	return d.lost.announced
}

// reaches reports whether a directory that is out of service has a log that ends at or above offset.
func (d *dataDir) reaches(name string, offset int64) bool {
	dir := d.dir.Join(name)
	files, err := d.m.o.FS.List(dir)
	if err != nil {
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

// noteLoss counts a partition as having lost records. Call saveLoss before the proof is removed.
func (d *dataDir) noteLoss(tp types.TopicPartition) {
	d.lost.mu.Lock()
	defer d.lost.mu.Unlock()
	if d.lost.loss.add(tp) {
		d.lost.unsaved = true
	}
}

// reportLoss is noteLoss, and says which offsets are gone. More may be, above the recovery point.
func (d *dataDir) reportLoss(cause string, tp types.TopicPartition, from, recoveryPoint int64) {
	d.logger.Error(cause+"; this replica has lost records", "partition", tp.String(), "lostFromOffset", from, "endOffsetWas", recoveryPoint)
	d.noteLoss(tp)
}

// noteLossAnywhere is noteLoss for all partitions.
func (d *dataDir) noteLossAnywhere() {
	d.lost.mu.Lock()
	defer d.lost.mu.Unlock()
	d.lost.loss = Loss{Anywhere: true}
	d.lost.unsaved = true
}

// markLoss remembers durably that a partition has lost records.
func (d *dataDir) markLoss(tp types.TopicPartition) error {
	d.noteLoss(tp)
	return d.saveLoss()
}

// saveLosses is for a start that ends after it has recovered some logs. A recovery may have removed the proof of a loss.
func (m *Manager) saveLosses() error {
	var errs []error
	for _, d := range m.dirs {
		if d.staleRows.Load() {
			errs = append(errs, d.saveLoss())
		}
	}
	return errors.Join(errs...)
}

// saveLoss is like writeLoss, for a start. A full disk must not stop that, and the old checkpoint stays as the proof.
func (d *dataDir) saveLoss() error {
	if err := d.writeLoss(); !vfs.IsShortage(err) {
		return err
	}
	return nil
}

// writeLoss brings lostFile up to date.
func (d *dataDir) writeLoss() error {
	d.lost.mu.Lock()
	defer d.lost.mu.Unlock()
	if !d.lost.unsaved {
		return nil
	}
	rows := map[types.TopicPartition]int64{}
	for tp := range d.lost.loss.Partitions {
		rows[tp] = 0
	}
	err := checkpoint.WriteOffsets(d.m.o.FS, d.dir.Join(lostFile), rows)
	d.lost.unsaved = err != nil
	if vfs.IsShortage(err) {
		err = d.emptyLostFile() // a list that lacks a partition must not stay
	}
	return err
}

// emptyLostFile leaves a lostFile that takes no space, and counts for all partitions.
func (d *dataDir) emptyLostFile() error {
	f, err := d.m.o.FS.Create(d.dir.Join(lostFile))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), d.syncNames())
}
