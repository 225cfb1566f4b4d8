package log

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// batchAt returns a batch of one record at offset, as a leader would have written it.
func batchAt(offset int64, value string) []byte {
	b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
	b.Append(day0, fmt.Appendf(nil, "%020d", offset), []byte(value))
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// copyBatches appends a batch at each offset as a follower, and fsyncs them.
func copyBatches(t *testing.T, l *Log, offsets ...int64) {
	t.Helper()
	for _, offset := range offsets {
		if _, err := l.AppendAsFollower(batchAt(offset, "value"), 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(l.LogEndOffset())
}

// copyWithHole writes one segment with [0, 5) and one that begins at 10, as Apache Kafka does
// when it follows a compacted log.
func copyWithHole(t *testing.T, l *Log) {
	t.Helper()
	copyBatches(t, l, 0, 1, 2, 3, 4)
	l.mu.Lock()
	err := l.roll(10)
	l.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	copyBatches(t, l, 10, 11)
}

// fiveBatches returns the settings of a compacted topic whose segments hold five batches.
func fiveBatches() config.TopicConfig {
	cfg := testConfig()
	cfg.CleanupCompact, cfg.SegmentBytes = true, 5*len(batchAt(0, "value"))
	return cfg
}

func TestCopyOfACompactedLogOutlivesAKill(t *testing.T) {
	for name, offsets := range map[string][]int64{
		"gap at a roll":                {0, 1, 2, 3, 4, 10, 11},
		"gap wider than a segment":     {0, 1, 1 << 33, 1<<33 + 1},
		"wide gap before the first":    {1 << 33, 1<<33 + 5},
		"gaps that add up to one wide": {0, 1 << 30, 1 << 31, 3 << 30, 1 << 32},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			h := mustStart(t, mem, fiveBatches())
			h.quiet()
			copyBatches(t, h.log(t), offsets...)
			_ = h.stop(false)
			h = mustStart(t, mem, fiveBatches())
			defer h.stop(false)
			l := h.log(t)
			if got, err := readAll(l, 0, l.LogEndOffset()); err != nil || len(got) != len(offsets) || h.m.LostRecords().Any() {
				t.Errorf("of %d fsynced records the log has %v (%v); records count as lost: %v", len(offsets), got, err, h.m.LostRecords().Any())
			}
		})
	}
}

func TestFetchedBatchesOnBothSidesOfAWideGap(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), fiveBatches())
	defer h.stop(false)
	l, far := h.log(t), batchAt(1<<33, "value")
	for _, fetched := range [][]byte{append(batchAt(0, "value"), far...), far} {
		if _, err := l.AppendAsFollower(fetched, 0); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := readAll(l, 0, l.LogEndOffset()); err != nil || len(got) != 2 {
		t.Errorf("the log has %v: %v", got, err)
	}
}

func TestTruncationIntoAHoleIsNoLoss(t *testing.T) {
	for _, clean := range []bool{true, false} {
		mem := vfs.NewMem()
		h := mustStart(t, mem, fiveBatches())
		l := h.log(t)
		copyBatches(t, l, 0, 1, 10)
		if err := l.TruncateTo(5); err != nil {
			t.Fatal(err)
		}
		end := l.LogEndOffset()
		_ = h.stop(clean)
		h = mustStart(t, mem, fiveBatches())
		if again := h.log(t).LogEndOffset(); end != 2 || again != 2 || h.m.LostRecords().Any() {
			t.Errorf("the log ends at %d, and at %d after a restart, want 2; records count as lost: %v", end, again, h.m.LostRecords().Any())
		}
		_ = h.stop(false)
	}
}

func TestCleanerPassesAHoleBeforeTheActiveSegment(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), fiveBatches())
	defer h.stop(false)
	l := h.log(t)
	copyWithHole(t, l)
	if !h.m.cleaner.CleanNext() || h.m.cleaner.CleanNext() {
		t.Error("the log was not cleaned exactly once")
	}
	if cleaned, failed := l.cleaned.Load(), h.m.CleanerStats().Failed; cleaned != 10 || failed != 0 {
		t.Errorf("clean up to %d, want 10; %d logs have failed", cleaned, failed)
	}
}

// TestHoleBetweenSegmentsAtRecovery: after a crash one segment has [0, 5) and the next
// one [10, 12). Apache Kafka can leave such a hole, and so can a power cut during a roll.
// The hole counts as damage, and ends the log, only above the recovery point and above
// the cleaner's offset. If both checkpoints are missing, it cannot be decided, and the
// log keeps everything.
func TestHoleBetweenSegmentsAtRecovery(t *testing.T) {
	const absent = -1
	for name, tc := range map[string]struct {
		recoveryPoint, cleaned int64
		end                    int64
	}{
		"no checkpoints":             {absent, absent, 12},
		"nothing flushed":            {0, absent, 5},
		"flushed up to the hole":     {5, absent, 5},
		"flushed behind the hole":    {11, absent, 12},
		"cleaned behind the hole":    {2, 10, 12},
		"cleaned, no recovery point": {absent, 10, 12},
		"cleaned below the hole":     {2, 3, 5},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			cfg := testConfig()
			cfg.SegmentBytes = 5 * len(batchAt(0, "value"))
			h := mustStart(t, mem, cfg)
			h.quiet()
			l := h.log(t)
			copyWithHole(t, l)
			if n := l.SegmentCount(); n != 2 {
				t.Fatalf("%d segments", n)
			}
			if err := h.stop(false); err != nil {
				t.Fatal(err)
			}
			_ = mem.Remove(h.dir.Join(logdir.RecordFile)) // the directory is one of Apache Kafka
			for file, offset := range map[string]int64{checkpoint.RecoveryPointFile: tc.recoveryPoint, checkpoint.CleanerFile: tc.cleaned} {
				path := filepath.Join(h.dir.Path, file)
				_ = mem.Remove(path)
				if offset == absent {
					continue
				}
				if err := checkpoint.WriteOffsets(mem, path, map[types.TopicPartition]int64{testTP: offset}); err != nil {
					t.Fatal(err)
				}
			}
			h = mustStart(t, mem, cfg)
			defer h.stop(false)
			l = h.log(t)
			if l.LogEndOffset() != tc.end {
				t.Fatalf("the log ends at %d, want %d", l.LogEndOffset(), tc.end)
			}
			want := map[int64]int{5: 5, 12: 7}[tc.end]
			if got, err := readAll(l, 0, tc.end); err != nil || len(got) != want {
				t.Fatalf("%d records, want %d: %v", len(got), want, err)
			}
			if aside := h.m.SetAsideBatches(); aside != int64(7-want) || h.m.LostRecords().Any() != (aside > 0) {
				t.Errorf("%d batches are set aside, want %d; records count as lost: %v", aside, 7-want, h.m.LostRecords().Any())
			}
		})
	}
}
