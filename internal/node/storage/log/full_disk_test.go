package log

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// withoutSpace refuses all that may need a new block, for the paths for which isFull is true.
func withoutSpace(disk *vfs.Mem, isFull func(path string) bool) vfs.FS {
	return errfs.Wrap(disk, refusingGrowth(disk, isFull))
}

func refusingGrowth(disk *vfs.Mem, isFull func(path string) bool) errfs.Hooks {
	return errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if !op.Kind.Changes() || !isFull(op.Path) {
			return nil
		}
		info, missing := disk.Stat(op.Path)
		grows := op.Kind == errfs.Write && (missing != nil || op.Offset+int64(op.SizeBytes) > info.Size()+disk.ReservedBytes(op.Path))
		creates := missing != nil && (op.MayCreate || op.Kind == errfs.MkdirAll)
		if grows || creates || op.Kind == errfs.Create || op.Kind == errfs.Rename {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}
}

// allDeletedAt is the end of the log that fillThreeSegments writes.
const allDeletedAt = 15

// fillThreeSegments leaves a durable log. Without checkpointed, its recovery point is 0, and the journal has its last record.
func fillThreeSegments(t *testing.T, h *host, checkpointed bool) *Log {
	l := h.log(t)
	for i := range allDeletedAt {
		_, err := appendValues(l, day0, strings.Repeat("x", 700))
		need(t, err)
		if i == allDeletedAt-2 {
			need(t, l.Flush())
		}
	}
	need(t, l.home.runRound())
	if checkpointed {
		need(t, h.m.Checkpoint())
	}
	if l.SegmentCount() != 3 || l.DurableEndOffset() != allDeletedAt {
		t.Fatalf("the log has %d segments, and is durable up to %d", l.SegmentCount(), l.DurableEndOffset())
	}
	l.SetHighWatermark(allDeletedAt)
	return l
}

// wantEndKept starts on what a crash has left while all records were being deleted.
func wantEndKept(t *testing.T, disk vfs.FS, when string) {
	t.Helper()
	h := mustStart(t, disk, testConfig())
	defer h.stop(false)
	h.quiet()
	l := h.log(t)
	start, end := l.LogStartOffset(), l.LogEndOffset()
	left, err := readAll(l, start, end)
	if end != allDeletedAt || err != nil || len(left) != int(end-start) || h.m.LostRecords().Any() {
		t.Fatalf("%s: the log has %d records from %d to %d, and the losses %+v: %v\n%s", when, len(left), start, end, h.m.LostRecords(), err, h.logged)
	}
}

func TestNoCrashLowersTheEndOfALogThatDeletesAllItsRecords(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	deletions := map[string]func(l *Log){
		"DeleteRecords": func(l *Log) {
			_ = l.IncrementLogStartOffset(allDeletedAt)
			_, _ = l.DeleteOldSegments(day0)
		},
		"a follower starts again": func(l *Log) { _ = l.TruncateFullyAndStartAt(allDeletedAt) },
	}
	for name, deleteAll := range deletions {
		for _, c := range []struct{ full, checkpointed bool }{{true, true}, {true, false}, {false, false}} {
			t.Run(fmt.Sprintf("%s %+v", name, c), func(t *testing.T) {
				var full, deleting atomic.Bool
				mem := vfs.NewMem()
				crashAfter := func(op errfs.Op, err error) {
					if !deleting.Load() || !op.Kind.Changes() || err != nil {
						return
					}
					for i, percent := range []int{0, 50, 50, 50, 100} {
						left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: uint64(op.Index)<<8 + uint64(i)})
						wantEndKept(t, left, fmt.Sprintf("%d percent after %s of %s", percent, op.Kind, op.Path))
					}
				}
				disk := errfs.Wrap(withoutSpace(mem, func(string) bool { return full.Load() }), errfs.Hooks{After: crashAfter})
				h := mustStart(t, disk, testConfig(), smallJournal)
				defer h.stop(false)
				h.quiet()
				l := fillThreeSegments(t, h, c.checkpointed)
				full.Store(c.full)
				deleting.Store(true)
				defer deleting.Store(false)
				deleteAll(l)
				if l.SizeBytes() > record.HeaderSize {
					t.Errorf("the log still takes %d bytes", l.SizeBytes())
				}
				full.Store(false)
				need(t, l.appendable())
			})
		}
	}
}

func TestRecordsBehindAPlaceholderOutliveACrash(t *testing.T) {
	var full atomic.Bool
	mem := vfs.NewMem()
	h := mustStart(t, withoutSpace(mem, func(string) bool { return full.Load() }), testConfig())
	h.quiet()
	l := fillThreeSegments(t, h, true)
	full.Store(true)
	if err := l.TruncateFullyAndStartAt(allDeletedAt); !vfs.IsFull(err) {
		t.Fatalf("the log has started again on a full disk: %v", err)
	}
	for i := range 3 {
		mem = mem.CrashClone(vfs.CrashOptions{})
		_ = h.stop(false)
		h = mustStart(t, mem, testConfig())
		h.quiet()
		l = h.log(t)
		got, err := readAll(l, l.LogStartOffset(), l.LogEndOffset())
		if err != nil || l.LogStartOffset() != allDeletedAt || len(got) != i || h.m.LostRecords().Any() {
			t.Fatalf("crash %d has left %q from %d on, and the losses %+v: %v", i, got, l.LogStartOffset(), h.m.LostRecords(), err)
		}
		_, err = appendValues(l, day0, "new")
		need(t, err, l.home.runRound(), l.Flush())
	}
	need(t, h.stop(true))
}

// The process ends before the placeholder is on the disk, and the next one finds it in the page cache.
func TestPlaceholderWithoutItsFsyncIsWrittenAgain(t *testing.T) {
	for _, pagesDropped := range []bool{true, false} {
		t.Run(fmt.Sprintf("the kernel has dropped the page: %v", pagesDropped), func(t *testing.T) {
			mem := leavePlaceholderUnsynced(t, pagesDropped)
			var starting atomic.Bool
			crashAfter := func(op errfs.Op, err error) {
				if !starting.Load() || !op.Kind.Changes() || !strings.HasSuffix(op.Path, ".log") || err != nil {
					return
				}
				for i, percent := range []int{0, 50, 50, 50, 50, 100} {
					left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent, Seed: uint64(op.Index)<<8 + uint64(i)})
					wantEndKept(t, left, fmt.Sprintf("%d percent after %s of %s", percent, op.Kind, op.Path))
				}
			}
			starting.Store(true)
			h := mustStart(t, errfs.Wrap(mem, errfs.Hooks{After: crashAfter}), testConfig())
			defer h.stop(false)
			starting.Store(false)
			h.quiet()
			_, err := appendValues(h.log(t), day0, "new")
			need(t, err, h.log(t).Flush())

			after := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), testConfig())
			defer after.stop(false)
			l := after.log(t)
			got, err := readAll(l, allDeletedAt, l.LogEndOffset())
			if err != nil || len(got) != 1 || after.m.LostRecords().Any() {
				t.Errorf("the power cut has left %q, and the losses %+v: %v\n%s", got, after.m.LostRecords(), err, after.logged)
			}
		})
	}
}

// leavePlaceholderUnsynced returns the disk of a process that has ended because the fsync of a placeholder had failed.
// If the pages are not dropped, that is the same as a kill before the fsync.
func leavePlaceholderUnsynced(t *testing.T, pagesDropped bool) *vfs.Mem {
	var full, written atomic.Bool
	mem := vfs.NewMem()
	failSync := func(op errfs.Op) *errfs.Fault {
		if !full.Load() || !strings.HasSuffix(op.Path, ".log") {
			return nil
		}
		if op.Kind == errfs.Write && op.SizeBytes == record.HeaderSize {
			written.Store(true)
		}
		if op.Kind != errfs.Sync || !written.Load() {
			return nil
		}
		if pagesDropped {
			mem.DropDirty(op.Path)
		}
		return &errfs.Fault{Err: syscall.EIO}
	}
	disk := errfs.Wrap(withoutSpace(mem, func(string) bool { return full.Load() }), errfs.Hooks{Before: failSync})
	cfg := testConfig()
	cfg.IndexIntervalBytes = 1 << 20 // a start that finds an index distrusts the whole segment anyway
	h := mustStart(t, disk, cfg)
	h.quiet()
	l := fillThreeSegments(t, h, true)
	full.Store(true)
	if err := l.TruncateFullyAndStartAt(allDeletedAt); err == nil || !written.Load() {
		t.Fatalf("no fsync of a placeholder has failed: %v", err)
	}
	_ = h.stop(false) // the data directory is offline
	return mem
}
