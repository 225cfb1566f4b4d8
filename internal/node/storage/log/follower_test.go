package log

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// fetchedBatch returns a batch of one record as a leader sends it.
func fetchedBatch(offset int64, epoch int32, value string) []byte {
	b := record.Batch(batch(day0, value))
	b.SetBaseOffset(offset)
	b.SetPartitionLeaderEpoch(epoch)
	return b
}

// fullFor refuses all work on files with name in their path while full is set.
func fullFor(full *atomic.Bool, name string) vfs.FS {
	return errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full.Load() && strings.Contains(op.Path, name) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
}

// TestFetchFailsHalfway: the first batch is written, and there is no room for the segment of
// the second. The leader waits for the fsync of the first.
func TestFetchFailsHalfway(t *testing.T) {
	var full atomic.Bool
	cfg := crashConfig()
	cfg.SegmentBytes, cfg.Durability = 300, config.Strict
	l := mustStart(t, fullFor(&full, "00000000000000000001."), cfg).log(t)
	full.Store(true)
	value := strings.Repeat("x", 200)
	_, err := l.AppendAsFollower(slices.Concat(fetchedBatch(0, 1, value), fetchedBatch(1, 1, value), fetchedBatch(2, 2, value)), 2)
	if !errors.Is(err, syscall.ENOSPC) || l.LogEndOffset() != 1 || l.LatestEpoch() != 1 {
		t.Fatalf("log end %d, epoch %d, error %v", l.LogEndOffset(), l.LatestEpoch(), err)
	}
	for deadline := time.Now().Add(time.Minute); l.DurableEndOffset() != 1; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the first batch is never fsynced")
		}
	}
}

// TestAppendsWaitForAnUnfinishedTruncation: a full disk keeps a truncation from writing a
// file. The data directory stays online, and nothing is appended until the file is written,
// also if the replica leads by then.
func TestAppendsWaitForAnUnfinishedTruncation(t *testing.T) {
	for _, file := range []string{checkpoint.LeaderEpochFile, checkpoint.RecoveryPointFile} {
		var full atomic.Bool
		h := mustStart(t, fullFor(&full, file), crashConfig())
		h.quiet()
		l := h.log(t)
		_, err := l.AppendAsFollower(slices.Concat(fetchedBatch(0, 0, "a"), fetchedBatch(1, 2, "b")), 2)
		if err := errors.Join(err, l.Flush(), h.m.Checkpoint()); err != nil {
			t.Fatal(err)
		}
		full.Store(true)
		_ = l.TruncateTo(1)
		_, asFollower := l.AppendAsFollower(fetchedBatch(1, 0, "c"), 3)
		_, asLeader := appendValues(l, day0, "c")
		if !errors.Is(asFollower, syscall.ENOSPC) || !errors.Is(asLeader, syscall.ENOSPC) {
			t.Errorf("without %s, appends return %v and %v", file, asFollower, asLeader)
		}
		full.Store(false)
		if _, err := l.AppendAsFollower(fetchedBatch(1, 0, "c"), 3); err != nil {
			t.Errorf("with room for %s: %v", file, err)
		}
		if epoch, _ := l.EpochForOffset(0); epoch != 0 {
			t.Errorf("the first record now has epoch %d", epoch)
		}
	}
}

func TestLostRecordsAreRememberedUntilReported(t *testing.T) {
	for _, gone := range []string{testTP.String(), testTP.String() + "/00000000000000000000.log"} {
		mem := vfs.NewMem()
		h := mustStart(t, mem, crashConfig())
		restart := func(want bool) {
			t.Helper()
			if err := h.stop(true); err != nil {
				t.Fatal(err)
			}
			if h = mustStart(t, mem, crashConfig()); h.m.LostRecords().Any() != want {
				t.Fatalf("%s: lost records %t, want %t", gone, !want, want)
			}
		}
		if _, err := appendValues(h.log(t), day0, "a"); err != nil {
			t.Fatal(err)
		}
		restart(false)
		if err := errors.Join(h.stop(true), mem.RemoveAll(h.dir.Join(gone))); err != nil {
			t.Fatal(err)
		}
		h = mustStart(t, mem, crashConfig())
		restart(true)
		h.m.ForgetLostRecords()
		h.m.ForgetMissingLogs()
		restart(false)
	}
}

// The process ends after it has renamed the directory, and before the next checkpoint.
func TestDeletedLogIsNotLost(t *testing.T) {
	mem := vfs.NewMem()
	h := mustStart(t, mem, crashConfig())
	_, err := appendValues(h.log(t), day0, "a")
	need(t, err, h.stop(true))
	h = mustStart(t, mem, crashConfig())
	need(t, h.stop(false), mem.Rename(h.dir.Join(testTP.String()), h.dir.Join(retiredName(testTP, deleteSuffix))))
	h = mustStart(t, mem, crashConfig())
	defer func() { _ = h.stop(false) }()
	if h.m.LostRecords().Any() {
		t.Error("its records count as lost")
	}
}

func TestLogThatBecomesStrictIsFsynced(t *testing.T) {
	cfg := crashConfig()
	cfg.Durability = config.Relaxed
	h := mustStart(t, vfs.NewMem(), cfg)
	defer func() { _ = h.stop(false) }()
	l := h.log(t)
	if _, err := appendValues(l, day0, "a"); err != nil || l.DurableEndOffset() != 0 {
		t.Fatalf("error %v, durable up to %d", err, l.DurableEndOffset())
	}
	cfg.Durability = config.Strict
	l.Reconfigure(cfg)
	for end := time.Now().Add(time.Minute); l.DurableEndOffset() != 1; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the record gets no fsync")
		}
	}
}

func TestQuicklyRemovedPartitionIsNoLoss(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem, func(o *ManagerOptions) { o.Defaults.FileDeleteDelayMs = 0 })
	r.commit(0)
	r.must(r.m.Checkpoint())
	r.remove(0, 0, func() error { return r.m.Delete(testTP) })
	r.m.dirs[0].tick(day0)
	_, err := r.check(mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100}))
	r.must(err)
}
