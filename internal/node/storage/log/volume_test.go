package log

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// onTheBubbleClock lets the background work follow the virtual time of synctest.
func onTheBubbleClock(o *ManagerOptions) { o.Uptime = nil }

func largeConfig(durability config.Durability) config.TopicConfig {
	cfg := topicDefaults
	cfg.Durability = durability
	return cfg
}

func (h *host) manyLogs(t *testing.T, n int) (logs []*Log) {
	t.Helper()
	for i := range n {
		l, err := h.m.CreateIn(h.dir.ID, types.TopicPartition{Topic: "many", Partition: int32(i)}, types.UUID{1}, h.cfg)
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	h.m.SyncNames()
	return logs
}

func appendToEach(t *testing.T, logs []*Log, nowMs int64, sizeBytes int) {
	t.Helper()
	for _, l := range logs {
		if _, err := appendValues(l, nowMs, strings.Repeat("x", sizeBytes)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckpointsOfManyBusyLogsAreRareAndNoTailWaitsForThem(t *testing.T) {
	const logCount, seconds = 100, 50
	for _, durability := range []config.Durability{config.Strict, config.Replicated, config.Relaxed} {
		synctest.Test(t, func(t *testing.T) {
			var fsyncs atomic.Int64
			h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
				if op.Kind == errfs.Sync && strings.HasSuffix(op.Path, segment.LogSuffix) {
					fsyncs.Add(1)
				}
			}}), largeConfig(durability), onTheBubbleClock)
			defer func() { _ = h.stop(false) }()
			logs := h.manyLogs(t, logCount)
			for second := range int64(seconds) {
				appendToEach(t, logs, day0+second, 10)
				time.Sleep(time.Second)
				if durable := logs[0].DurableEndOffset(); durable < second-7 {
					t.Fatalf("%v: after %d s, only %d records are durable", durability, second, durable)
				}
			}
			if n := fsyncs.Load(); n > 3*logCount {
				t.Errorf("%v: %d fsyncs of segments in %d s", durability, n, seconds)
			}
			time.Sleep(11 * time.Second)
			if point := logs[0].recoveryPoint(); point != seconds {
				t.Errorf("%v: the recovery point of a quiet log is %d", durability, point)
			}
		})
	}
}

// All batches have one timestamp, so the time index has only an entry for the first.
func TestAStartAfterAKillReadsLittleOfQuietLogs(t *testing.T) {
	const logCount, batches, batchBytes = 64, 50, 4000
	synctest.Test(t, func(t *testing.T) {
		var readBytes atomic.Int64
		files := errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
			if op.Kind == errfs.Read && strings.HasSuffix(op.Path, segment.LogSuffix) {
				readBytes.Add(int64(op.SizeBytes))
			}
		}})
		h := mustStart(t, files, largeConfig(config.Strict), onTheBubbleClock)
		logs := h.manyLogs(t, logCount)
		for range batches {
			appendToEach(t, logs, day0, batchBytes)
		}
		time.Sleep(20 * time.Second)
		_ = h.stop(false)
		readBytes.Store(0)
		h = mustStart(t, files, h.cfg, onTheBubbleClock)
		defer func() { _ = h.stop(false) }()
		if n := readBytes.Load(); n > logCount*batches*batchBytes/5 {
			t.Errorf("the start has read %d bytes of each log", n/logCount)
		}
	})
}

// The start does not look for the largest timestamp then, and must still find it later.
func TestATimestampThatTheTimeIndexHasLostIsFoundAfterFurtherAppends(t *testing.T) {
	const entryBytes, latestMs = 12, day0 + 1000
	mem := vfs.NewMem()
	h := mustStart(t, mem, largeConfig(config.Strict))
	logs := h.manyLogs(t, 1)
	for i := range 100 {
		appendToEach(t, logs, map[bool]int64{true: latestMs, false: day0}[i == 50], 5000)
	}
	if err := errors.Join(logs[0].Sync(), logs[0].home.checkpoint()); err != nil {
		t.Fatal(err)
	}
	_ = h.stop(false)
	times, err := mem.OpenReadWrite("/data/many-0/"+segment.FileName(0, segment.TimeIndexSuffix), false)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(times.Truncate(entryBytes), times.Close()); err != nil {
		t.Fatal(err)
	}

	for _, clean := range []bool{false, true} {
		h = mustStart(t, mem, h.cfg)
		logs = h.m.All()
		for range 3 {
			appendToEach(t, logs, day0+1, 5000)
		}
		if clean {
			if found, _, err := logs[0].OffsetForMaxTimestamp(); found.Offset != 50 || err != nil {
				t.Errorf("the latest record is %+v: %v", found, err)
			}
		}
		if err := errors.Join(logs[0].Sync(), logs[0].home.checkpoint(), h.stop(clean)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestALongTailIsWrittenInStepsAndSegmentBySegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var steps int
		unsynced, unwrittenBytes := map[string]bool{}, map[string]int{}
		cfg := largeConfig(config.Replicated)
		cfg.SegmentBytes = 4 << 20
		h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if op.Kind == errfs.WriteRange {
				time.Sleep(time.Duration(op.SizeBytes) * time.Microsecond / 10)
			}
			mu.Lock()
			defer mu.Unlock()
			switch op.Kind {
			case errfs.WriteRange:
				steps++
				unsynced[op.Path] = true
				if len(unsynced) > 1 || op.SizeBytes > 1<<20 {
					t.Errorf("a step of %d bytes, while these are not fsynced: %v", op.SizeBytes, unsynced)
				}
				unwrittenBytes[op.Path] -= op.SizeBytes
			case errfs.Write:
				unwrittenBytes[op.Path] += op.SizeBytes
			case errfs.Sync:
				if strings.HasSuffix(op.Path, segment.LogSuffix) && unwrittenBytes[op.Path] > 1<<20 {
					t.Errorf("an fsync has %d bytes to write", unwrittenBytes[op.Path])
				}
				delete(unsynced, op.Path)
				delete(unwrittenBytes, op.Path)
			default:
			}
			return nil
		}}), cfg, onTheBubbleClock)
		defer func() { _ = h.stop(false) }()
		logs := h.manyLogs(t, 1)
		for range 40 {
			appendToEach(t, logs, day0, 500<<10)
		}
		time.Sleep(4 * time.Second)
		mu.Lock()
		defer mu.Unlock()
		if durable := logs[0].DurableEndOffset(); durable != 40 || steps < 20 {
			t.Errorf("%d records are durable after %d steps", durable, steps)
		}
	})
}

// The kernel reports a failed write only once, so the fsync after such a step would succeed.
func TestAFailedStepIsAFailedFsync(t *testing.T) {
	for _, failure := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		t.Run(fmt.Sprint(failure), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var failed atomic.Bool
				h := mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
					if op.Kind == errfs.WriteRange && !failed.Swap(true) {
						return &errfs.Fault{Err: failure}
					}
					return nil
				}}), largeConfig(config.Strict), onTheBubbleClock)
				defer func() { _ = h.stop(false) }()
				logs := h.manyLogs(t, 1)
				appendToEach(t, logs, day0, 900<<10)
				time.Sleep(10 * time.Second)
				if logs[0].DurableEndOffset() > 0 || !h.dir.IsOffline() {
					t.Errorf("the record is durable: %v; the directory is offline: %v", logs[0].DurableEndOffset() > 0, h.dir.IsOffline())
				}
			})
		})
	}
}
