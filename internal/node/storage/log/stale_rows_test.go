package log

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// withoutNewFiles returns a disk that has room for appends while full is set, and none for a checkpoint or a marker.
func withoutNewFiles(disk vfs.FS, full *atomic.Bool) vfs.FS {
	return failing(disk, full, syscall.ENOSPC, errfs.Kinds(errfs.Create))
}

// wantAppendsWaitForSpace frees the disk of withoutNewFiles between two appends, of which only the second may succeed.
func wantAppendsWaitForSpace(t *testing.T, l *Log, full *atomic.Bool) {
	t.Helper()
	if _, err := appendValues(l, day0, "early"); !vfs.IsFull(err) {
		t.Errorf("an append before the checkpoint ends with %v", err)
	}
	full.Store(false)
	_, err := appendValues(l, day0, "late")
	need(t, err, l.Flush())
}

// A truncation finds no room for its checkpoint, and neither does the next start. With the old recovery point, a
// recovery would not read the batches that the follower fetches next.
func TestNoRecordGoesBelowARecoveryPointThatAStartCouldNotLower(t *testing.T) {
	mem := vfs.NewMem()
	var full atomic.Bool
	disk := withoutNewFiles(mem, &full)
	h := mustStart(t, disk, crashConfig())
	h.quiet()
	l := h.log(t)
	for offset := range int64(5) {
		follow(t, l, inEpoch(offset, 1, 10))
	}
	need(t, l.Sync(), h.m.Checkpoint())
	full.Store(true)
	if err := l.TruncateTo(1); !vfs.IsFull(err) {
		t.Fatalf("the truncation ends with %v", err)
	}
	_ = h.stop(false)

	h = mustStart(t, disk, crashConfig())
	defer h.stop(false)
	h.quiet()
	h.m.ForgetLostRecords()
	full.Store(false)
	l = h.log(t)
	follow(t, l, inEpoch(1, 2, 10))
	points, err := checkpoint.ReadOffsets(mem, h.dir.Join(checkpoint.RecoveryPointFile))
	if err != nil || points[testTP] != 1 {
		t.Errorf("the recovery point is %d: %v", points[testTP], err)
	}
	after := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), crashConfig())
	defer after.stop(false)
	if after.m.LostRecords().Any() {
		t.Errorf("a record that was never fsynced counts as lost:\n%s", after.logged)
	}
}

// Without a row, the next start would bring deleted records back, and take a hole that compaction has left for a loss.
func TestALogThatWasMovedByHandWaitsForItsRow(t *testing.T) {
	mem := vfs.NewMem()
	mustOpenTwoDisks(t, mem, true).register().write().stop()
	need(t, mem.Rename("/a/t-0", "/b/t-0"))
	var full atomic.Bool
	full.Store(true)
	b := mustOpenTwoDisks(t, withoutNewFiles(mem, &full), true).register()
	defer b.kill()
	wantAppendsWaitForSpace(t, b.log(0), &full)
	if _, kept := b.m.dirs[0].keptRow(testTP); kept {
		t.Error("the data directory that the log has left still keeps its row")
	}
	want := b.state()
	after := mustOpenTwoDisks(t, mem.CrashClone(vfs.CrashOptions{}), true)
	defer after.kill()
	if got := after.state(); got != want {
		t.Errorf("after a power cut:\n got %s\nwant %s", got, want)
	}
}

// Without recovery points, the next start would take a hole that a power cut has left for the work of compaction.
func TestAppendsWaitForTheFirstRecoveryPoints(t *testing.T) {
	mem := vfs.NewMem()
	h := threeLogs(t, mem)
	need(t, h.stop(true), mem.Remove(h.dir.Join(logdir.RecordFile)), mem.Remove(h.dir.Join(checkpoint.RecoveryPointFile)))
	var full atomic.Bool
	full.Store(true)
	h = mustStart(t, withoutNewFiles(mem, &full), testConfig())
	defer h.stop(false)
	h.quiet()
	wantAppendsWaitForSpace(t, h.log(t), &full)
}

// The cleaner's offset can be saved ahead of the recovery point, which waits for the epoch file. The cleaner would take
// the records that follow a truncation for clean, and remove a tombstone but not the value before it.
func TestACleanersOffsetAboveTheLogEndIsForgotten(t *testing.T) {
	mem := vfs.NewMem()
	var full atomic.Bool
	h := mustStart(t, withoutNewFiles(mem, &full), crashConfig())
	h.quiet()
	l := h.log(t)
	for offset := range int64(5) {
		follow(t, l, inEpoch(offset, int32(1+offset/2), 10))
		if offset == 1 {
			need(t, l.Sync(), h.m.Checkpoint())
		}
	}
	need(t, l.Sync())
	l.SetHighWatermark(5)
	l.cleaned.Store(5)
	need(t, l.IncrementLogStartOffset(1), l.SaveLogStart())
	full.Store(true)
	if err := l.TruncateTo(2); !vfs.IsFull(err) {
		t.Fatalf("the truncation ends with %v", err)
	}
	_ = h.stop(false)

	for start := range 2 {
		h = mustStart(t, mem, crashConfig())
		h.quiet()
		l = h.log(t)
		if got := l.cleaned.Load(); got > 2 || h.m.LostRecords().Any() {
			t.Errorf("start %d: the log is cleaned to %d\n%s", start, got, h.logged)
		}
		for range 4 {
			follow(t, l, inEpoch(l.LogEndOffset(), 4, 10))
		}
		_ = h.stop(false)
	}
}

// The recovery point is the only proof of a loss as long as there is no room for the marker.
func TestNoCheckpointRemovesTheProofOfAnUnreportedLoss(t *testing.T) {
	for _, reported := range []bool{false, true} {
		mem := vfs.NewMem()
		h := threeLogs(t, mem)
		need(t, h.stop(true), mem.Remove(h.dir.Join(testTP.String(), segment.FileName(0, segment.LogSuffix))))
		var full atomic.Bool
		full.Store(true)
		h = mustStart(t, failing(mem, &full, syscall.ENOSPC, func(op errfs.Op) bool {
			return op.Kind == errfs.Create && strings.Contains(op.Path, lostFile)
		}), testConfig())
		full.Store(false)
		if reported {
			h.m.ForgetLostRecords()
		}
		need(t, h.stop(true))

		h = mustStart(t, mem, testConfig())
		if got := h.m.LostRecords(); got.Any() == reported || got.Anywhere {
			t.Errorf("reported: %v; the next start finds %+v", reported, got)
		}
		_ = h.stop(false)
	}
}

// A crash has interrupted the last step of a move. The next start writes a checkpoint for another reason, and ends before
// it has finished the move.
func TestTheCompleteCopyOfAMoveKeepsItsRowUntilItIsInService(t *testing.T) {
	mem := vfs.NewMem()
	b := mustOpenTwoDisks(t, mem, true).register().write()
	want := b.state()
	b.kill()
	complete := "/a/t-0" + completeSuffix
	need(t, mem.Rename("/a/t-0", complete), mem.Rename("/b/t-1", "/a/t-1"))
	var always atomic.Bool
	always.Store(true)
	mustOpenTwoDisks(t, failing(mem, &always, syscall.EIO, func(op errfs.Op) bool {
		return op.Kind == errfs.Rename && op.Path == complete
	}), true).kill()

	b = mustOpenTwoDisks(t, mem, true)
	defer b.kill()
	if got := b.state(); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
	if _, kept := b.m.dirs[0].keptRow(testTP); kept {
		t.Error("the row is still kept")
	}
}
