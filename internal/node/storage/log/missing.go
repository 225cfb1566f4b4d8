package log

import (
	"maps"

	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A checkpoint drops the row of a partition that has no log in its data directory. But if the log is missing, that row is
// the only proof of it, and has the log start that the directory needs when somebody puts it back. So the row is kept
// until the metadata shows that nobody waits for the directory. The row of a log that was moved by hand is kept too,
// until its new data directory has saved one, and so is that of the complete copy of a move during a start.

// keepRow keeps the row of a partition that has no log here. It is called before the first checkpoint.
func (d *dataDir) keepRow(tp types.TopicPartition, row noderecord.Partition) {
	d.offsetFiles.set(tp, row)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.kept[tp] = row
}

func (d *dataDir) keptRow(tp types.TopicPartition) (noderecord.Partition, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	row, ok := d.kept[tp]
	return row, ok
}

// releaseRow lets the next checkpoint drop a row that keepRow has kept.
func (d *dataDir) releaseRow(tp types.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, ok := d.kept[tp]; !ok {
		return
	}
	delete(d.kept, tp)
	d.stale[tp] = true
	d.changed[tp] = true
	d.due(d.m.o.Uptime() + startDelayMs)
}

// awaited reports whether a missing log is the only copy of its partition.
func (m *Manager) awaited(tp types.TopicPartition, row noderecord.Partition) bool {
	return m.o.OnlyCopy != nil && !row.TopicID.IsZero() && m.o.OnlyCopy(tp, row.TopicID)
}

// replaceMissing prepares for a new, empty log of a partition. It refuses if that would take the place of a missing
// one that nothing else has: the offsets would begin again, and the old directory could not be put back.
func (m *Manager) replaceMissing(tp types.TopicPartition) error {
	for _, d := range m.dirs {
		row, ok := d.keptRow(tp)
		if !ok || d.err() != nil {
			continue
		}
		if m.awaited(tp, row) {
			return kerrors.New(kerrors.KafkaStorageError, "%s is missing, and was the only replica, with the log start %d and the log end %d or more: "+
				"stop the node and put the directory back. To give its records up, run \"tidemark cluster accept-loss\"",
				d.dir.Join(tp.String()), row.LogStart, row.RecoveryPoint)
		}
		if err := d.forget(tp); err != nil {
			return d.storage(err, "checkpoints of "+d.dir.Path)
		}
	}
	return nil
}

// ForgetMissingLogs drops the record of the missing logs that the metadata no longer has, or has other replicas of. Call
// it when ManagerOptions.OnlyCopy knows the present metadata.
func (m *Manager) ForgetMissingLogs() {
	for _, d := range m.dirs {
		d.mu.Lock()
		kept := maps.Clone(d.kept)
		d.mu.Unlock()
		for tp, row := range kept {
			if _, moved := m.Get(tp); !moved && !m.awaited(tp, row) {
				d.releaseRow(tp)
			}
		}
	}
}
