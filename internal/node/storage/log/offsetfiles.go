package log

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// offsetFiles are the checkpoint files of a data directory, with a row for each log.
//
// A checkpoint looks only at the partitions in dataDir.changed. A partition gets there when its log
// comes or goes, is appended to or truncated, or gets another log start or cleaner's offset. It stays
// until its recovery point is the log end, so fsyncs and epoch files need not tell anybody.
type offsetFiles struct {
	points, starts checkpoint.Table
	cleaned        *checkpoint.Table // a data directory without compacted logs has no such file
}

// noteChanged has the next checkpoint look at a partition. Call it after the change.
func (d *dataDir) noteChanged(tp types.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed[tp] = true
}

// takeChanged empties d.changed. It returns the logs of those partitions, and the ones that have none here.
func (d *dataDir) takeChanged() (logs []*Log, gone []types.TopicPartition) {
	d.mu.Lock()
	changed := d.changed
	d.changed = map[types.TopicPartition]bool{}
	d.mu.Unlock()
	d.m.mu.RLock()
	defer d.m.mu.RUnlock()
	for tp := range changed {
		if l := d.logs[tp]; l != nil {
			logs = append(logs, l)
		} else {
			gone = append(gone, tp)
		}
	}
	return logs, gone
}

// writeCheckpoints brings the files up to date. The caller holds d.checkpointMu.
func (d *dataDir) writeCheckpoints() error {
	f := &d.offsetFiles
	logs, gone := d.takeChanged()
	err := flushEpochs(logs)
	starts := d.setRows(logs, gone)
	if err != nil {
		return err
	}
	if err := d.writeStarts(logs, starts); err != nil {
		return err
	}
	if err := f.cleaned.Save(d.m.o.FS, d.dir.Join(checkpoint.CleanerFile)); err != nil {
		return err
	}
	return f.points.Save(d.m.o.FS, d.dir.Join(checkpoint.RecoveryPointFile))
}

// setRows puts the result of takeChanged into the tables, and returns the log start that each log got there.
func (d *dataDir) setRows(logs []*Log, gone []types.TopicPartition) []int64 {
	f := &d.offsetFiles
	for _, tp := range gone {
		f.points.Delete(tp)
		f.starts.Delete(tp)
		f.cleaned.Delete(tp)
	}
	starts := make([]int64, len(logs))
	for i, l := range logs {
		point := l.recoveryPoint()
		f.points.Set(l.tp, point)
		// Kafka leaves out a log start that equals the base offset of the first segment.
		// We need it, because the renames that removed the older segments may not be on
		// disk yet.
		starts[i] = l.start.Load()
		setUnlessZero(&f.starts, l.tp, starts[i])
		l.savedStart.Store(min(l.savedStart.Load(), starts[i])) // a write that fails may still reach the disk
		setUnlessZero(f.cleaned, l.tp, l.cleaned.Load())
		if point != l.end.Load() {
			d.noteChanged(l.tp)
		}
	}
	return starts
}

// writeStarts writes the file of the log starts, after setRows.
func (d *dataDir) writeStarts(logs []*Log, starts []int64) error {
	if err := d.offsetFiles.starts.Save(d.m.o.FS, d.dir.Join(checkpoint.LogStartFile)); err != nil {
		return err
	}
	for i, l := range logs {
		l.savedStart.Store(starts[i])
	}
	return nil
}

func setUnlessZero(t *checkpoint.Table, tp types.TopicPartition, offset int64) {
	if offset > 0 {
		t.Set(tp, offset)
	} else {
		t.Delete(tp)
	}
}

// flushEpochs writes the epoch files that the recovery points of logs wait for. After a start
// that can be all of them. Each takes two fsyncs, so many are written in parallel.
func flushEpochs(logs []*Log) error {
	var behind []*Log
	for _, l := range logs {
		if l.epochs.UnflushedFrom() < l.durable.Load() {
			behind = append(behind, l)
		}
	}
	return each(behind, syncsAtOnce, func(l *Log) error {
		l.files.Lock() // appends go on
		defer l.files.Unlock()
		if l.gone.Load() {
			return nil // its directory may belong to a new log
		}
		return l.epochs.FlushBelow(l.durable.Load())
	})
}
