package log

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// offsetFiles are the node's record and Kafka's checkpoint files in a data directory, with a row for each log. The
// record is written first. A start takes its offsets, unless the stamp of a checkpoint shows that one to be newer
// (noderecord.Reconcile).
//
// A checkpoint looks only at the partitions in dataDir.changed. A partition gets there when its log
// comes or goes, is appended to or truncated, or gets another log start or cleaner's offset. It stays
// until its recovery point is the log end, so fsyncs and epoch files need not tell anybody.
type offsetFiles struct {
	record noderecord.Contents
	// changed is set if record needs a new generation.
	changed                 bool
	points, starts, cleaned stampedTable
	// startsRecorded and foreign are those of the noderecord.Known that the start has found.
	startsRecorded, foreign bool
}

// stampedTable is a checkpoint file with the row that says for which generation of the record it was written.
type stampedTable struct {
	checkpoint.Table
	stamp types.TopicPartition
}

// begin prepares for the first checkpoint after a start, which writes all files.
func (f *offsetFiles) begin(known noderecord.Known, names []string) {
	f.record.Generation = known.Generation
	f.record.RunFrom = known.Generation + 1
	f.startsRecorded, f.foreign = known.StartsRecorded, known.Foreign
	f.changed = true
	if !slices.Contains(names, checkpoint.CleanerFile) { // a data directory without compacted logs has no such file
		f.cleaned.Table = *checkpoint.TableOf(nil)
	}
}

func (f *offsetFiles) set(tp types.TopicPartition, row noderecord.Partition) {
	f.changed = f.record.Partitions.Set(tp, row) || f.changed
	f.points.Set(tp, row.RecoveryPoint)
	// Kafka leaves out a log start that equals the base offset of the first segment.
	// We need it, because the renames that removed the older segments may not be on
	// disk yet.
	setUnlessZero(&f.starts.Table, tp, row.LogStart)
	setUnlessZero(&f.cleaned.Table, tp, row.Cleaned)
}

func (f *offsetFiles) delete(tp types.TopicPartition) {
	f.changed = f.record.Partitions.Delete(tp) || f.changed
	f.points.Delete(tp)
	f.starts.Delete(tp)
	f.cleaned.Delete(tp)
}

// saveRecord writes the record, if it has changed. A shortage is no error: the checkpoints that follow have the stamp
// of the new generation, so they count, and the log starts need far less room than the record.
func (d *dataDir) saveRecord() error {
	f := &d.offsetFiles
	if f.changed {
		f.record.Generation++
		f.changed = false
	}
	f.record.Journal = d.disk.Journal.Stamps()
	if err := d.dir.SaveContents(f.record); !vfs.IsShortage(err) {
		return err
	}
	return nil
}

// restamp gives a table the stamp of the record's present generation.
func (d *dataDir) restamp(t *stampedTable) {
	if stamp := noderecord.Stamp(d.dir.ID, d.offsetFiles.record.Generation); stamp != t.stamp {
		t.Delete(t.stamp)
		t.Set(stamp, 0)
		t.stamp = stamp
	}
}

// saveTable writes a checkpoint file, if it has changed.
func (d *dataDir) saveTable(t *stampedTable, name string) error {
	if t.Saved() {
		return nil
	}
	d.restamp(t)
	return t.Save(d.m.o.FS, d.dir.Join(name))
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
	if err := d.saveTable(&f.cleaned, checkpoint.CleanerFile); err != nil {
		return err
	}
	d.restamp(&f.points) // if the record is lost, this file shows that the data directory is not an older one
	return d.saveTable(&f.points, checkpoint.RecoveryPointFile)
}

// setRows puts the result of takeChanged into the tables, and returns the log start that each log got there.
func (d *dataDir) setRows(logs []*Log, gone []types.TopicPartition) []int64 {
	f := &d.offsetFiles
	for _, tp := range gone {
		if _, kept := d.keptRow(tp); !kept {
			f.delete(tp)
		}
	}
	starts := make([]int64, len(logs))
	for i, l := range logs {
		point := l.recoveryPoint()
		starts[i] = l.ranges.Load().StartToStore()
		f.set(l.tp, noderecord.Partition{TopicID: l.TopicID(), LogStart: starts[i], RecoveryPoint: point, Cleaned: l.cleaned.Load()})
		l.savedStart.Store(min(l.savedStart.Load(), starts[i])) // a write that fails may still reach the disk
		if point != l.end.Load() {
			d.noteChanged(l.tp)
		}
	}
	return starts
}

// writeStarts writes the record and the file of the log starts, after setRows.
func (d *dataDir) writeStarts(logs []*Log, starts []int64) error {
	if err := d.err(); err != nil { // its logs have left it, so setRows may have taken them for deleted
		return err
	}
	if err := d.lost.Write(); err != nil { // the old rows may be the only proof
		return err
	}
	if err := d.saveRecord(); err != nil {
		return err
	}
	if err := d.saveTable(&d.offsetFiles.starts, checkpoint.LogStartFile); err != nil {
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
