package log

import (
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// fillingDisk is a disk on which a write to a .log fails halfway, or its next fsync fails.
type fillingDisk struct {
	mem       *vfs.Mem
	roomBytes atomic.Int64 // 0 is no limit
	failsSync atomic.Bool
}

func (d *fillingDisk) before(op errfs.Op) *errfs.Fault {
	switch room := d.roomBytes.Load(); {
	case filepath.Ext(op.Path) != ".log":
	case op.Kind == errfs.Write && room > 0:
		return &errfs.Fault{Err: syscall.ENOSPC, ShortBytes: int(room)}
	case op.Kind == errfs.Sync && d.failsSync.Swap(false):
		return &errfs.Fault{Err: syscall.ENOSPC}
	}
	return nil
}

// startFilling returns a log with a fsynced batch at each offset. Its segments hold five batches.
func startFilling(t *testing.T, offsets ...int64) (*fillingDisk, *host, *Log) {
	t.Helper()
	d := &fillingDisk{mem: vfs.NewMem()}
	h := mustStart(t, errfs.Wrap(d.mem, errfs.Hooks{Before: d.before}), fiveBatches())
	h.quiet()
	l := h.log(t)
	copyBatches(t, l, offsets...)
	return d, h, l
}

// failWrite appends batches, of which only roomBytes reach the file.
func (d *fillingDisk) failWrite(t *testing.T, l *Log, batches []byte, roomBytes int) {
	t.Helper()
	d.roomBytes.Store(int64(roomBytes))
	defer d.roomBytes.Store(0)
	if _, err := l.AppendAsFollower(batches, 0); !vfs.IsFull(err) {
		t.Fatalf("an append on a full disk: %v", err)
	}
}

// A write fails halfway in a segment that was fsynced, and is cut off. If a power cut brought that part back, recovery
// would take it for damage, and set aside the segments after it.
func TestPartOfAFailedWriteDoesNotComeBackAfterARoll(t *testing.T) {
	for seed := range uint64(20) {
		d, h, l := startFilling(t, 0, 1, 2, 3)
		d.failWrite(t, l, batchAt(4, "value"), 40)
		_, err := l.AppendAsFollower(batchAt(4, "a value that needs the next segment"), 0)
		need(t, err)
		need(t, l.Flush())
		left := d.mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed})
		_ = h.stop(false)
		h = mustStart(t, left, fiveBatches())
		if end := h.log(t).LogEndOffset(); end != 5 {
			t.Errorf("seed %d: the log was fsynced up to 5, and ends at %d after a power cut", seed, end)
		}
		_ = h.stop(false)
	}
}

// A whole batch of a failed write is cut off, and another takes its offset in the same epoch. If a power cut brought
// the first one back, the replica would differ from the others, and no comparison of epochs would show it.
func TestBatchOfAFailedWriteDoesNotReplaceALaterOne(t *testing.T) {
	for seed := range uint64(40) {
		d, h, l := startFilling(t, 0, 1, 2, 3)
		refused := batchAt(4, "wrong")
		d.failWrite(t, l, refused, len(refused))
		_, err := l.AppendAsFollower(batchAt(4, "right"), 0)
		need(t, err)
		left := d.mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed})
		_ = h.stop(false)
		h = mustStart(t, left, fiveBatches())
		values, err := readAll(h.log(t), 0, h.log(t).LogEndOffset())
		need(t, err)
		if slices.Contains(values, "4:wrong") {
			t.Errorf("seed %d: the log has %q after a power cut", seed, values)
		}
		_ = h.stop(false)
	}
}

// Linux tells only one fsync of a failure. If that is the fsync of the cut, the next one must not call anything durable.
func TestFailedFsyncOfTheCutIsFinal(t *testing.T) {
	d, h, l := startFilling(t, 0)
	defer func() { _ = h.stop(false) }()
	_, err := l.AppendAsFollower(batchAt(1, "value"), 0)
	need(t, err)
	d.failsSync.Store(true)
	d.failWrite(t, l, batchAt(2, "value"), 40)
	if err := l.Flush(); err == nil || l.DurableEndOffset() != 1 {
		t.Errorf("after a failed fsync, the next returns %v, and the log is durable up to %d", err, l.DurableEndOffset())
	}
}
