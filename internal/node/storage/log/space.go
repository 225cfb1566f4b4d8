package log

import (
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// admit refuses batches while the data directory is short of space. Markers and the broker's own topics
// go on: groups must commit and transactions must end, or nobody could read what is to be deleted.
// It also refuses an append that has overtaken emptyWithoutRoom. The caller holds l.mu.
func (l *Log) admit(batches []byte) error {
	if l.cutting != nil {
		return kerrors.Wrap(kerrors.KafkaStorageError, errCutting, "append to the log of %s", l.tp)
	}
	err := l.home.m.o.Admit(l.home.dir.Path)
	if err == nil || types.IsInternalTopic(l.tp.Topic) || onlyMarkers(batches) {
		return nil
	}
	return l.storage(err, "no space for records in "+l.home.dir.Path)
}

func onlyMarkers(batches []byte) bool {
	for b := range batchesOf(batches) {
		if !b.IsControl() {
			return false
		}
	}
	return true
}

// FreeSpace is for a data directory that is short of space. It applies retention to its logs without
// waiting for log.retention.check.interval.ms, and has deleted files removed without their delay.
func (m *Manager) FreeSpace(dirID types.UUID) {
	for _, d := range m.dirs {
		if d.dir.ID != dirID {
			continue
		}
		d.disk.FreeNow()
		m.deleteOldSegments(m.logsOf(d))
		d.mu.Lock()
		for i := range d.removals {
			d.removals[i].dueMs = 0
		}
		d.mu.Unlock()
		d.wake()
	}
}
