package log

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// spoilt returns a killed broker's disk with 12 fsynced batches in three segments, none below the
// recovery point, and one wrong byte at the given position of batch 2.
func spoilt(t *testing.T, pos int) *vfs.Mem {
	t.Helper()
	mem := vfs.NewMem()
	h := mustStart(t, mem, fiveBatches())
	h.quiet()
	l := h.log(t)
	copyBatches(t, l, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
	_ = h.stop(false)
	f, err := mem.OpenReadWrite(l.path(segment.FileName(0, segment.LogSuffix)), false)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{0x7f}, int64(2*len(batchAt(0, "value"))+pos)); err != nil {
		t.Fatal(err)
	}
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	return mem
}

// keptAside returns the base offsets of the batches in the broker's stray directories.
func keptAside(t *testing.T, h *host) []int64 {
	t.Helper()
	var offsets []int64
	for _, dir := range h.m.Strays() {
		names, err := h.fs.List(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			data, err := checkpoint.ReadFile(h.fs, filepath.Join(dir, name), 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			for b, err := range record.Batches(data) {
				if err == nil && b.Verify() == nil && strings.HasSuffix(name, segment.LogSuffix) {
					offsets = append(offsets, b.BaseOffset())
				}
			}
		}
	}
	slices.Sort(offsets)
	return slices.Compact(offsets)
}

var behindTheDamage = []int64{3, 4, 5, 6, 7, 8, 9, 10, 11}

func TestRecoverySetsWholeBatchesAside(t *testing.T) {
	for name, pos := range map[string]int{"length": 9, "magic": 16, "record": record.HeaderSize + 5} {
		t.Run(name, func(t *testing.T) {
			mem := spoilt(t, pos)
			h := mustStart(t, mem, fiveBatches())
			if end, n := h.log(t).LogEndOffset(), h.m.SetAsideBatches(); end != 2 || n != 9 {
				t.Errorf("the log ends at %d, want 2; %d batches are set aside, want 9", end, n)
			}
			if logged := h.logged.String(); !strings.Contains(logged, "firstOffset=3 lastOffset=11 keptIn="+h.m.Strays()[0]) {
				t.Errorf("the report does not say what is kept where:\n%s", logged)
			}
			_ = h.stop(true)
			h = mustStart(t, mem, fiveBatches())
			defer h.stop(false)
			if got := keptAside(t, h); !slices.Equal(got, behindTheDamage) || !h.m.LostRecords().Any() {
				t.Errorf("after another start %v are kept; records count as lost: %v", got, h.m.LostRecords().Any())
			}
		})
	}
}

func TestSettingAsideOutlivesAKill(t *testing.T) {
	crashes := 0
	err := errfs.EachCrash(spoilt(t, 16), func(fs vfs.FS, _ func()) error {
		return mustStart(t, fs, fiveBatches()).stop(false)
	}, func(c errfs.Crash) {
		crashes++
		h := mustStart(t, c.Left, fiveBatches())
		defer h.stop(false)
		if end := h.log(t).LogEndOffset(); end != 2 || !h.m.LostRecords().Any() {
			t.Errorf("after %s %s, keeping %d%%: the log ends at %d; records count as lost: %v", c.After.Kind, c.After.Path, c.Percent, end, h.m.LostRecords().Any())
		}
		// With a part of the names kept, the model can lose a file that moves between directories.
		if got := keptAside(t, h); c.Percent != 50 && !slices.Equal(got, behindTheDamage) {
			t.Errorf("after %s %s, keeping %d%%: %v are kept", c.After.Kind, c.After.Path, c.Percent, got)
		}
	})
	if err != nil || crashes == 0 {
		t.Errorf("%d crashes: %v", crashes, err)
	}
}

func TestNoRoomToSetAsideIsReported(t *testing.T) {
	h := mustStart(t, errfs.Wrap(spoilt(t, 16), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.MkdirAll && strings.HasSuffix(op.Path, straySuffix) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}), fiveBatches())
	defer h.stop(false)
	if !h.m.LostRecords().Any() || !strings.Contains(h.logged.String(), "no room to keep them") {
		t.Errorf("records count as lost: %v; the log says:\n%s", h.m.LostRecords().Any(), h.logged)
	}
}

// A full disk only costs the copy. A failed fsync must not pass for that, because it cannot be repeated.
func TestFailedFsyncOfAStrayIsNoFullDisk(t *testing.T) {
	fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.SyncDir && strings.HasSuffix(op.Path, straySuffix) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
	for _, saved := range []error{nil, syscall.ENOSPC} {
		err := segments.SaveInStray(fs, "/data/t-0.a"+straySuffix, vfs.Final, func(string) error { return saved })
		if err == nil || vfs.IsFull(err) {
			t.Errorf("saving returned %v, and the result is %v", saved, err)
		}
	}
}

func TestJournaledBatchesBehindAGapAreSetAside(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.append(0)
	r.must(r.logs[0].Flush())
	r.commit(0, 0)
	left := mem.CrashClone(vfs.CrashOptions{})
	r.must(left.Remove(r.logs[0].path(segment.FileName(0, segment.LogSuffix))))
	h := mustStart(t, left, r.cfg)
	defer h.stop(false)
	if got := keptAside(t, h); !slices.Equal(got, []int64{1, 2}) || !h.m.LostRecords().Any() {
		t.Errorf("%v are kept, want 1 and 2; records count as lost: %v", got, h.m.LostRecords().Any())
	}
}

// TestOnlyItsOwnStrayExplainsAMissingLog kills the broker before the checkpoint that would
// forget a partition.
func TestOnlyItsOwnStrayExplainsAMissingLog(t *testing.T) {
	mem := vfs.NewMem()
	h := mustStart(t, mem, fiveBatches())
	copyBatches(t, h.log(t), 0)
	_ = h.stop(true)
	h = mustStart(t, mem, fiveBatches())
	h.quiet()
	if err := h.m.MarkStray(testTP); err != nil {
		t.Fatal(err)
	}
	_ = h.stop(false)
	h = mustStart(t, mem, fiveBatches())
	if h.m.LostRecords().Any() {
		t.Error("a stray counts as lost records")
	}
	l := h.log(t)
	copyBatches(t, l, 0, 1)
	_ = h.stop(true)
	if err := mem.RemoveAll(l.Path()); err != nil {
		t.Fatal(err)
	}
	h = mustStart(t, mem, fiveBatches())
	defer h.stop(false)
	if !h.m.LostRecords().Any() {
		t.Error("an older stray hides that a log is gone")
	}
}

// loseSegment stops a broker, removes the records of one partition, and starts it again on disk.
func loseSegment(t *testing.T, h *host, disk vfs.FS, p int) *host {
	t.Helper()
	path := h.dir.Join(partitionN(p).String(), segment.FileName(0, segment.LogSuffix))
	if err := errors.Join(h.stop(true), h.fs.Remove(path)); err != nil {
		t.Fatal(err)
	}
	return mustStart(t, disk, testConfig())
}

func threeLogs(t *testing.T, disk vfs.FS) *host {
	r := newJournalRig(t, disk)
	for p := range r.logs {
		r.append(p)
	}
	return r.host
}

func TestLossesAddUpByPartitionUntilTheyAreReported(t *testing.T) {
	mem := vfs.NewMem()
	h := threeLogs(t, mem)
	want := Loss{Partitions: map[types.TopicPartition]bool{}}
	for _, p := range []int{0, 2} {
		h = loseSegment(t, h, mem, p)
		want.Partitions[partitionN(p)] = true
		if diff := cmp.Diff(want, h.m.LostRecords()); diff != "" {
			t.Error(diff)
		}
	}
	const golden = "0\n2\nt 0 0\nt 2 0\n"
	if got, err := checkpoint.ReadFile(mem, h.dir.Join(lostFile), 100); err != nil || string(got) != golden {
		t.Errorf("the file has %q, %v", got, err)
	}
	h.m.ForgetLostRecords()
	h = loseSegment(t, h, mem, 1)
	defer h.stop(false)
	if got := h.m.LostRecords(); len(got.Partitions) != 1 || !got.Partitions[partitionN(1)] {
		t.Errorf("after the report: %+v", got)
	}
}

// Operators and older releases leave the file empty.
func TestMarkWithoutAListCountsForAllPartitions(t *testing.T) {
	for _, content := range []string{"", "\n", "restored on Monday\n", "0\n0\n", "0\n2\nt 0 0\n"} {
		mem := vfs.NewMem()
		h := threeLogs(t, mem)
		if err := checkpoint.WriteFile(mem, h.dir.Join(lostFile), []byte(content)); err != nil {
			t.Fatal(err)
		}
		for p := range 2 {
			if h = loseSegment(t, h, mem, p); !h.m.LostRecords().Anywhere {
				t.Errorf("%q became %+v", content, h.m.LostRecords())
			}
		}
		_ = h.stop(false)
	}
}

func TestLossThatCannotBeListedCountsForAllPartitions(t *testing.T) {
	mem := vfs.NewMem()
	h := loseSegment(t, threeLogs(t, mem), mem, 0)
	h = loseSegment(t, h, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if strings.HasSuffix(op.Path, lostFile+checkpoint.TempSuffix) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}}), 1)
	_ = h.stop(false)
	h = mustStart(t, mem.CrashClone(vfs.CrashOptions{}), testConfig())
	defer h.stop(false)
	if got := h.m.LostRecords(); !got.Anywhere {
		t.Errorf("after a full disk: %+v", got)
	}
}
