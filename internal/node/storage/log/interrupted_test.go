package log

import (
	"encoding/binary"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// The tests in this file interrupt a change of a log, and then let its next change meet what was left.

// inEpoch returns a batch of one record, as a follower gets it.
func inEpoch(offset int64, epoch int32, size int) record.Batch {
	b := keyed(offset, 0, 0, false, "k="+strings.Repeat("v", size))
	const leaderEpochAt = 12 // the checksum does not cover it
	binary.BigEndian.PutUint32(b[leaderEpochAt:], uint32(epoch))
	return b
}

func follow(t *testing.T, l *Log, batches ...record.Batch) {
	t.Helper()
	for _, b := range batches {
		_, err := l.AppendAsFollower(b, b.PartitionLeaderEpoch())
		need(t, err)
	}
}

// failing returns a file system whose operations fail with err while on is set, if they match.
func failing(fs vfs.FS, on *atomic.Bool, err error, matches func(errfs.Op) bool) vfs.FS {
	return errfs.Wrap(fs, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if on.Load() && matches(op) {
			return &errfs.Fault{Err: err}
		}
		return nil
	}})
}

// A process ends between the truncation of a segment and its fsync. A power cut must not bring the old end back once
// the next segment has other records at those offsets.
func TestATruncationThatAKillHasInterruptedIsFsyncedBeforeLaterRecords(t *testing.T) {
	for name, checkpointedEnd := range map[string]int64{"at the recovery point": 1, "below the recovery point": 2} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			var killed atomic.Bool
			h := mustStart(t, failing(mem, &killed, syscall.EIO, errfs.Kinds(errfs.Sync)), crashConfig())
			h.quiet()
			l := h.log(t)
			for offset := range int64(2) {
				follow(t, l, inEpoch(offset, 1, 100))
				need(t, l.syncJournaled())
				if offset < checkpointedEnd {
					need(t, l.Sync(), h.m.Checkpoint())
				}
			}
			killed.Store(true)
			if err := l.TruncateTo(1); err == nil {
				t.Fatal("the truncation has not been interrupted")
			}
			_ = h.stop(false)

			h = mustStart(t, mem, crashConfig())
			defer h.stop(false)
			l = h.log(t)
			follow(t, l, inEpoch(1, 2, 600)) // which needs a new segment
			need(t, l.Flush())
			after := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), crashConfig())
			defer after.stop(false)
			got, err := readAll(after.log(t), 0, 2)
			if err != nil || len(got) != 2 || len(got[1]) < 600 {
				t.Errorf("the log has %.20q after a power cut: %v\n%s", got, err, after.logged)
			}
		})
	}
}

// As above, and the next records go into the segment that was cut. The disk may write them and not the truncation, and
// then the old end would continue them.
func TestRecordsThatAKilledTruncationHasRemovedNeverFollowNewOnes(t *testing.T) {
	for name, stopsCleanly := range map[string]bool{"at once": false, "after a clean stop": true} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			var killed atomic.Bool
			h := mustStart(t, failing(mem, &killed, syscall.EIO, errfs.Kinds(errfs.Sync)), testConfig())
			h.quiet()
			l := h.log(t)
			follow(t, l, inEpoch(0, 1, 10))
			need(t, l.Sync(), h.m.Checkpoint())
			follow(t, l, inEpoch(1, 3, 10), inEpoch(2, 3, 10))
			need(t, l.syncJournaled())
			killed.Store(true)
			if err := l.TruncateTo(1); err == nil {
				t.Fatal("the truncation has not been interrupted")
			}
			_ = h.stop(false)
			if stopsCleanly {
				need(t, mustStart(t, mem, testConfig()).stop(true))
			}

			h = mustStart(t, mem, testConfig())
			defer h.stop(false)
			h.quiet()
			follow(t, h.log(t), inEpoch(1, 2, 10))
			for seed := range uint64(32) {
				after := mustStart(t, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed}), testConfig())
				epoch, _ := after.log(t).EpochForOffset(1)
				end := after.log(t).LogEndOffset()
				_ = after.stop(false)
				if end > 2 {
					t.Fatalf("seed %d: the log ends at %d after a power cut, and has offset 1 from epoch %d", seed, end, epoch)
				}
			}
		})
	}
}

// Recovery finds the newest epoch in the batches, unless they are all deleted. With an older epoch, the leader would have
// this follower truncate below committed offsets.
func TestALogWithoutRecordsClaimsNoOldEpochAfterAKill(t *testing.T) {
	mem := vfs.NewMem()
	h := mustStart(t, mem, crashConfig())
	h.quiet()
	l := h.log(t)
	follow(t, l, inEpoch(0, 1, 10))
	need(t, l.Sync(), h.m.Checkpoint())
	follow(t, l, inEpoch(1, 2, 10))
	l.SetHighWatermark(2)
	need(t, l.IncrementLogStartOffset(2))
	_, err := l.DeleteOldSegments(day0)
	need(t, err)
	killed := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	_ = h.stop(false)

	h = mustStart(t, killed, crashConfig())
	defer h.stop(false)
	if l = h.log(t); l.LogEndOffset() != 2 || l.LatestEpoch() == 1 {
		t.Errorf("the log ends at %d in epoch %d, and its last record was of epoch 2", l.LogEndOffset(), l.LatestEpoch())
	}
}

// A start forgets the epochs of a log without records. They must not return from the file with the next crash, and claim
// the offsets before the first batch that a compacted leader has sent.
func TestAFollowerWithoutRecordsGetsNoOldEpochBack(t *testing.T) {
	for _, restartsAt := range []int64{1, 5} {
		mem := vfs.NewMem()
		h := mustStart(t, mem, crashConfig())
		h.quiet()
		l := h.log(t)
		follow(t, l, inEpoch(0, 1, 10))
		need(t, l.Sync(), h.m.Checkpoint())
		l.SetHighWatermark(1)
		need(t, l.IncrementLogStartOffset(1))
		_, err := l.DeleteOldSegments(day0)
		need(t, err, h.stop(false))

		h = mustStart(t, mem, crashConfig())
		h.quiet()
		l = h.log(t)
		need(t, l.TruncateFullyAndStartAt(restartsAt))
		follow(t, l, inEpoch(7, 3, 10))
		need(t, l.Sync())
		after := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), crashConfig())
		if epoch, known := after.log(t).EpochForOffset(6); known {
			t.Errorf("the log starts at %d, and takes offset 6 for one of epoch %d", restartsAt, epoch)
		}
		if epoch, _ := after.log(t).EpochForOffset(7); epoch != 3 {
			t.Errorf("the log starts at %d, and takes offset 7 for one of epoch %d", restartsAt, epoch)
		}
		need(t, h.stop(false), after.stop(false))
	}
}

// The next leader may still have records of the older epoch, which the cleaner of the first one has removed.
func TestAFailedAppendOfAFollowerBeginsNoEpoch(t *testing.T) {
	var full atomic.Bool
	h := mustStart(t, failing(vfs.NewMem(), &full, syscall.ENOSPC, func(op errfs.Op) bool { return op.MayCreate }), crashConfig())
	defer h.stop(false)
	l := h.log(t)
	follow(t, l, inEpoch(0, 1, 10), inEpoch(1, 2, 10))
	full.Store(true)
	if _, err := l.AppendAsFollower(inEpoch(3, 3, 600), 3); !vfs.IsFull(err) {
		t.Fatalf("the append ends with %v", err)
	}
	full.Store(false)
	if epoch := l.LatestEpoch(); epoch != 2 {
		t.Errorf("the latest epoch is %d, and no record has it", epoch)
	}
	follow(t, l, inEpoch(2, 2, 10))
	if epoch, _ := l.EpochForOffset(1); epoch != 2 {
		t.Errorf("offset 1 is taken for one of epoch %d, want 2", epoch)
	}
}

// A consumer may read from a follower while a truncation takes the marker of an aborted transaction.
func TestTransactionIsHiddenAtEveryStepOfItsTruncation(t *testing.T) {
	var truncating atomic.Pointer[Log]
	steps := 0
	h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if l := truncating.Load(); l != nil && op.Kind == errfs.Truncate {
			steps++
			if stable := l.LastStableOffset(); stable > 1 {
				t.Errorf("the last stable offset is %d before the truncation of %s", stable, op.Path)
			}
		}
		return nil
	}}), crashConfig())
	defer h.stop(false)
	h.quiet()
	l := h.log(t)
	follow(t, l, keyed(0, 0, 0, false, "a=1"), keyed(1, 10, 0, true, "b=1"), marker(2, 10, false))
	l.SetHighWatermark(3)
	truncating.Store(l)
	need(t, l.TruncateTo(2))
	truncating.Store(nil)
	if stable := l.LastStableOffset(); steps == 0 || stable != 1 {
		t.Errorf("the last stable offset is %d after %d steps, want 1", stable, steps)
	}
}
