package scheduler

import (
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// blockingLog is on a disk whose queue is full.
type blockingLog struct {
	*fakeLog
	writeOut func()
}

func (l blockingLog) WriteOut() { l.writeOut() }

// A checkpoint, the node's record and a stop need the journal's lock, and must not wait for a writeback.
func TestAWriteOutThatBlocksLeavesTheJournalFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, vfs.NewMem())
		l, calls := d.newLog(0), 0
		l.entry.Log = blockingLog{l, func() {
			if calls++; calls > 1 { // the fsync makes its own, beside the round
				return
			}
			if !d.Journal.mu.TryLock() {
				t.Error("WriteOut is called under Journal.mu")
				return
			}
			d.Journal.mu.Unlock()
		}}
		l.append(maxRoundTailBytes, Awaited)
		synctest.Wait()
		if calls == 0 {
			t.Error("WriteOut was not called")
		}
	})
}
