package log

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestTruncationOutlivesAPowerCut: truncated records must not come back. Without an fsync
// of the directory, a power cut undid the rename of a segment. If it began where the new
// records ended, it became part of the log again.
func TestTruncationOutlivesAPowerCut(t *testing.T) {
	cfg := crashConfig()
	cfg.SegmentBytes = 300
	for _, c := range []struct {
		name     string
		truncate func(l *Log) error
		again    []int // records in each batch that is appended and flushed afterwards
		want     string
	}{
		{"into the first segment", func(l *Log) error { return l.TruncateTo(1) }, nil, "0:a"},
		{"to a segment's start", func(l *Log) error { return l.TruncateTo(5) }, nil, "0:a 1:b 2:b 3:b 4:b"},
		{"and appended up to a segment that went", func(l *Log) error { return l.TruncateTo(1) }, []int{1, 3}, "0:a 1:n 2:n 3:n 4:n"},
		{"all of it", func(l *Log) error { return l.TruncateFullyAndStartAt(9) }, nil, ""},
		{"all of it, and appended", func(l *Log) error { return l.TruncateFullyAndStartAt(5) }, []int{4}, "5:n 6:n 7:n 8:n"},
	} {
		for _, percent := range []int{0, 50} {
			t.Run(fmt.Sprintf("%s, %d percent of the rest kept", c.name, percent), func(t *testing.T) {
				mem := vfs.NewMem()
				h := mustStart(t, mem, cfg)
				h.quiet()
				l := h.log(t)
				write := func(records int, value string) {
					t.Helper()
					values := make([]string, records)
					for i := range values {
						values[i] = "value " + value // two batches fill a segment
					}
					if _, err := appendValues(l, day0, values...); err != nil {
						t.Fatal(err)
					}
				}
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				write(1, "a")
				write(4, "b")
				write(4, "c")
				must(l.Flush())
				must(h.m.Checkpoint())
				must(c.truncate(l))
				for _, n := range c.again {
					write(n, "n")
				}
				if len(c.again) > 0 {
					must(l.Flush())
				}
				left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: 1})
				_ = h.stop(false)
				h = mustStart(t, left, cfg)
				h.quiet()
				l = h.log(t)
				got, err := readAll(l, l.LogStartOffset(), l.LogEndOffset())
				must(err)
				if text := strings.ReplaceAll(strings.Join(got, " "), "value ", ""); text != c.want {
					t.Errorf("after the power cut the log holds %q, want %q", text, c.want)
				}
				must(h.stop(true))
			})
		}
	}
}

// TestKilledBeforeTruncationIsCheckpointed kills the process after a truncation has cut the
// log and before the checkpoint has the lower recovery point. New records then take the
// offsets below the old one, and the power is cut before they are fsynced. Recovery must
// not trust them: parts of their batches may be missing.
func TestKilledBeforeTruncationIsCheckpointed(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for seed := range uint64(20) {
		mem := vfs.NewMem()
		cfg := crashConfig()
		cfg.SegmentBytes = 1 << 20
		h := mustStart(t, mem, cfg)
		h.quiet()
		l := h.log(t)
		for range 8 {
			_, err := appendValues(l, day0, strings.Repeat("old", 300))
			must(err)
		}
		must(l.Flush())
		must(h.m.Checkpoint())
		path := h.dir.Join(checkpoint.RecoveryPointFile)
		old, err := checkpoint.ReadOffsets(mem, path)
		must(err)
		must(l.TruncateTo(1))
		must(checkpoint.WriteOffsets(mem, path, old))
		must(h.stop(false))

		h = mustStart(t, mem, cfg)
		h.quiet()
		l = h.log(t)
		for range 6 {
			_, err := appendValues(l, day0, strings.Repeat("new", 300))
			must(err)
		}
		left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 80, Seed: seed})
		l = mustStart(t, left, cfg).log(t)
		if got, err := readAll(l, 0, l.LogEndOffset()); err != nil || len(got) == 0 {
			t.Fatalf("seed %d: after the power cut the log holds %d records up to %d: %v", seed, len(got), l.LogEndOffset(), err)
		}
	}
}

// TestTruncationOnAFullDisk: the checkpoint with the lower recovery point cannot be written.
// TruncateTo says so, and when it is called again it writes the checkpoint, although there
// is nothing left to truncate.
func TestTruncationOnAFullDisk(t *testing.T) {
	mem := vfs.NewMem()
	var full atomic.Bool
	fs := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full.Load() && op.Kind == errfs.Create && strings.Contains(op.Path, checkpoint.RecoveryPointFile) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
	h := mustStart(t, fs, crashConfig())
	h.quiet()
	l := h.log(t)
	if _, err := appendValues(l, day0, "a"); err != nil {
		t.Fatal(err)
	}
	if _, err := appendValues(l, day0, "b"); err != nil {
		t.Fatal(err)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	if err := h.m.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	full.Store(true)
	if err := l.TruncateTo(1); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("truncated on a full disk: %v", err)
	}
	full.Store(false)
	if err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	points, err := checkpoint.ReadOffsets(mem, h.dir.Join(checkpoint.RecoveryPointFile))
	if err != nil || points[testTP] != 1 {
		t.Errorf("the recovery point is %d, want 1: %v", points[testTP], err)
	}
}

// TestHighWatermarkDuringTruncation sets the high watermark while the log is truncated. It
// must not stay above the log end: records that come later would count as committed.
func TestHighWatermarkDuringTruncation(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), crashConfig())
	h.quiet()
	l := h.log(t)
	for range 30 {
		if _, err := appendValues(l, day0, "a", "b"); err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for range 8 { // more than there are processors, so that some pause within the call
			wg.Go(func() {
				for l.LogEndOffset() > 0 {
					l.SetHighWatermark(2)
				}
			})
		}
		runtime.Gosched()
		if err := l.TruncateTo(0); err != nil {
			t.Fatal(err)
		}
		wg.Wait()
		if hw := l.HighWatermark(); hw != 0 {
			t.Fatalf("the high watermark of an empty log is %d", hw)
		}
	}
}

// A follower that has reached the leader's log start may be in sync. If it were elected with a lower end, committed
// offsets would be given out again.
func TestRestartOnAFullDiskDoesNotFallBelowAnOffsetThatWasReached(t *testing.T) {
	var full atomic.Bool
	h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full.Load() && op.MayCreate && strings.HasSuffix(op.Path, "2.log") {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}), crashConfig())
	h.quiet()
	l := h.log(t)
	_, err := appendValues(l, day0, "a", "b")
	need(t, err)
	full.Store(true)
	if err := l.TruncateFullyAndStartAt(2); !vfs.IsFull(err) || l.LogEndOffset() != 2 {
		t.Fatalf("the log ends at %d, want 2: %v", l.LogEndOffset(), err)
	}
	full.Store(false)
	if err := l.TruncateFullyAndStartAt(2); err != nil || l.LogStartOffset() != 2 {
		t.Errorf("the log starts at %d, want 2: %v", l.LogStartOffset(), err)
	}
}

// A truncation takes the marker of an aborted transaction, and a shortage stops it halfway. The replica may be elected
// before the work is finished, and must not take the transaction for ended.
func TestTransactionIsOpenAgainWhileItsTruncationWaits(t *testing.T) {
	var short atomic.Bool
	h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if short.Load() && strings.HasSuffix(op.Path, ".txnindex") {
			return &errfs.Fault{Err: syscall.EMFILE}
		}
		return nil
	}}), crashConfig())
	h.quiet()
	l := h.log(t)
	for _, b := range []record.Batch{keyed(0, 0, 0, false, "a=1"), keyed(1, 10, 0, true, "b=1"), marker(2, 10, false)} {
		_, err := l.AppendAsFollower(b, 1)
		need(t, err)
	}
	l.SetHighWatermark(3)
	short.Store(true)
	if err := l.TruncateTo(2); !vfs.IsShortage(err) || l.LogEndOffset() != 2 {
		t.Fatalf("the log ends at %d, want 2 and a shortage: %v", l.LogEndOffset(), err)
	}
	l.SetHighWatermark(2)
	if stable := l.LastStableOffset(); stable > 1 {
		t.Errorf("the last stable offset is %d, above the open transaction at 1", stable)
	}
	short.Store(false)
	if err := l.TruncateTo(2); err != nil || l.LastStableOffset() != 1 {
		t.Errorf("afterwards the last stable offset is %d, want 1: %v", l.LastStableOffset(), err)
	}
}

func TestTieredLogHidesAReopenedTransactionWhicheverFileItCannotOpen(t *testing.T) {
	for allowed := int64(0); ; allowed++ {
		var opensLeft atomic.Int64
		opensLeft.Store(math.MaxInt64)
		opens := errfs.Kinds(errfs.Open, errfs.OpenReadWrite, errfs.Create)
		d := tieredLog{lineage: committed, noted: 24, end: 36}.on(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if opens(op) && opensLeft.Add(-1) < 0 {
				return &errfs.Fault{Err: syscall.EMFILE}
			}
			return nil
		}}))
		for _, b := range []record.Batch{keyed(36, 10, 0, true, "b=1"), marker(37, 10, true)} {
			b.SetPartitionLeaderEpoch(9)
			_, err := d.l.AppendAsFollower(b, 9)
			need(t, err)
		}
		d.l.SetHighWatermark(38)
		opensLeft.Store(allowed)
		err := d.l.TruncateTo(37)
		if d.l.SetHighWatermark(38) == 37 && d.l.LastStableOffset() > 36 {
			t.Errorf("after %d files, the open transaction at 36 is shown: %v", allowed, err)
		}
		opensLeft.Store(math.MaxInt64)
		d.m.Close(false)
		if err == nil {
			return
		}
		if !vfs.IsShortage(err) {
			t.Fatal(err)
		}
	}
}

// TestFollowerStartsInsideABatch: DeleteRecords has moved the leader's log start into a
// batch. A new follower starts its log there and gets the whole batch.
func TestFollowerStartsInsideABatch(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), crashConfig())
	h.quiet()
	l := h.log(t)
	b := batch(day0, "5", "6", "7", "8")
	record.Batch(b).SetBaseOffset(5)
	if err := l.TruncateFullyAndStartAt(7); err != nil {
		t.Fatal(err)
	}
	info, err := l.AppendAsFollower(b, 0)
	if err != nil || info.FirstOffset != 5 || l.LogEndOffset() != 9 {
		t.Fatalf("%+v, log end %d, %v", info, l.LogEndOffset(), err)
	}
	l.SetHighWatermark(9)
	if err := l.IncrementLogStartOffset(7); err != nil {
		t.Fatal(err)
	}
	if got, err := readAll(l, 7, 9); err != nil || fmt.Sprint(got) != "[7:7 8:8]" {
		t.Errorf("%v, %v", got, err)
	}
}

// TestTruncationInsideABatch: the whole batch goes, so the log ends where it began. The
// leader sends it again, and it must fit.
func TestTruncationInsideABatch(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), crashConfig())
	h.quiet()
	l := h.log(t)
	if _, err := appendValues(l, day0, "0"); err != nil {
		t.Fatal(err)
	}
	b := batch(day0, "1", "2", "3")
	record.Batch(b).SetBaseOffset(1)
	if _, err := l.AppendAsFollower(b, 0); err != nil {
		t.Fatal(err)
	}
	if err := l.TruncateTo(3); err != nil {
		t.Fatal(err)
	}
	if end := l.LogEndOffset(); end != 1 {
		t.Errorf("the log ends at %d, want 1", end)
	}
	if _, err := l.AppendAsFollower(b, 0); err != nil {
		t.Error(err)
	}
}
