package log

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestConcurrentUse appends, reads, looks up, deletes old segments, writes checkpoints
// and changes settings at the same time. It is meant for the race detector.
func TestConcurrentUse(t *testing.T) {
	cfg := testConfig()
	cfg.SegmentBytes, cfg.RetentionBytes = 3000, 9000
	cfg.FileDeleteDelayMs = 0
	var durable atomic.Int64
	h := mustStart(t, vfs.NewMem(), cfg, func(o *ManagerOptions) {
		o.MaxOpenFiles = 4
		o.OnDurable = func(l *Log) {
			end := l.DurableEndOffset()
			durable.Store(end)
			l.SetHighWatermark(end)
		}
	})
	l := h.log(t)
	const appends = 600
	done := make(chan struct{})
	var wg sync.WaitGroup
	work := func(fn func(i int) error) {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				if err := fn(i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	work(func(int) error {
		_, err := readAll(l, l.LogStartOffset(), l.HighWatermark())
		if kerrors.CodeOf(err) == kerrors.OffsetOutOfRange {
			return nil // retention deleted it first
		}
		return err
	})
	work(func(i int) error {
		_, _, err := l.OffsetForTimestamp(day0+int64(i%appends), l.HighWatermark())
		if err != nil {
			return fmt.Errorf("time: %w", err)
		}
		l.Segments()
		return nil
	})
	work(func(int) error { h.m.DeleteOldSegments(); return h.m.Checkpoint() })
	work(func(i int) error { l.Reconfigure(cfg); h.m.dirs[0].tick(day0 + 1); return nil })
	for i := range appends {
		if _, err := appendValues(l, day0+int64(i), "some value of some length", "another"); err != nil {
			t.Fatal(err)
		}
	}
	close(done)
	wg.Wait()
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
	if durable.Load() > 2*appends {
		t.Fatalf("durable %d", durable.Load())
	}
}

// TestStrictAdvances: with strict durability an append becomes durable without further
// calls, and OnDurable reports it.
func TestStrictAdvances(t *testing.T) {
	heard := make(chan int64, 64)
	h := mustStart(t, vfs.NewMem(), testConfig(), func(o *ManagerOptions) {
		o.OnDurable = func(l *Log) { heard <- l.DurableEndOffset() }
	})
	l := h.log(t)
	for i := range 5 {
		info, err := appendValues(l, day0, fmt.Sprint(i))
		if err != nil {
			t.Fatal(err)
		}
		for <-heard < info.NextOffset() {
		}
		if l.DurableEndOffset() != info.NextOffset() {
			t.Fatalf("durable %d", l.DurableEndOffset())
		}
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}

// TestFlushSettings: with relaxed durability only two settings cause an fsync between two
// checkpoints: flush.messages, when that many records wait for one, and flush.ms after an
// append.
func TestFlushSettings(t *testing.T) {
	for name, tc := range map[string]struct {
		messages, ms int64
		syncedAt     int64 // appends after which an fsync is due
	}{
		"flush.messages": {3, math.MaxInt64, 3},
		"flush.ms":       {math.MaxInt64, 1, 1},
	} {
		t.Run(name, func(t *testing.T) {
			heard := make(chan int64, 64)
			cfg := testConfig()
			cfg.Durability, cfg.FlushMessages, cfg.FlushMs = config.Relaxed, tc.messages, tc.ms
			h := mustStart(t, vfs.NewMem(), cfg, func(o *ManagerOptions) {
				o.CheckpointMs = math.MaxInt64 / 2 // otherwise the fsyncs of checkpoints count too
				o.OnDurable = func(l *Log) { heard <- l.DurableEndOffset() }
			})
			l := h.log(t)
			for i := range tc.syncedAt {
				if got := l.DurableEndOffset(); got != 0 {
					t.Fatalf("durable %d after %d appends", got, i)
				}
				if _, err := appendValues(l, day0, fmt.Sprint(i)); err != nil {
					t.Fatal(err)
				}
			}
			for <-heard < tc.syncedAt {
			}
			if err := h.stop(true); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestDirectoryOffline: after a failed fsync the data directory is offline, its logs return
// KAFKA_STORAGE_ERROR, and nothing more counts as durable.
func TestDirectoryOffline(t *testing.T) {
	broken := errors.New("input/output error")
	var fail atomic.Bool
	fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if fail.Load() && op.Kind == errfs.Sync {
			return &errfs.Fault{Err: broken}
		}
		return nil
	}})
	offline := make(chan error, 1)
	h := mustStart(t, fs, testConfig(), func(o *ManagerOptions) {
		o.OnDirOffline = func(_ *logdir.Dir, err error) { offline <- err }
	})
	l := h.log(t)
	if _, err := appendValues(l, day0, "a"); err != nil {
		t.Fatal(err)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	fail.Store(true)
	if _, err := appendValues(l, day0, "b"); err != nil {
		t.Fatal(err)
	}
	if err := <-offline; !errors.Is(err, broken) {
		t.Fatal(err)
	}
	_, err := appendValues(l, day0, "c")
	wantCode(t, err, kerrors.KafkaStorageError)
	_, err = l.Read(ReadInput{UpperBound: 1, MaxBytes: 1})
	wantCode(t, err, kerrors.KafkaStorageError)
	if l.DurableEndOffset() != 1 {
		t.Fatalf("durable %d", l.DurableEndOffset())
	}
	if _, ok := h.m.Get(testTP); ok {
		t.Fatal("the manager still serves the log")
	}
	_, err = h.m.Create(types.TopicPartition{Topic: "u"}, testID, testConfig())
	wantCode(t, err, kerrors.KafkaStorageError)
	if done, err := h.m.Close(true); err == nil || len(done) > 0 {
		t.Fatalf("closed as clean: %v %v", done, err)
	}
}

// TestIdlePartitionsHoldNoFiles: the number of open files depends on the cache, not on
// the number of partitions.
func TestIdlePartitionsHoldNoFiles(t *testing.T) {
	cfg := testConfig()
	cfg.Durability = config.Strict
	h := mustStart(t, vfs.NewMem(), cfg, func(o *ManagerOptions) { o.MaxOpenFiles = 8 })
	for p := range int32(50) {
		l, err := h.m.Create(types.TopicPartition{Topic: "many", Partition: p}, testID, cfg)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := appendValues(l, day0, "x"); err != nil {
			t.Fatal(err)
		}
		if err := l.Flush(); err != nil {
			t.Fatal(err)
		}
	}
	if n := h.m.OpenFiles(); n > 8 {
		t.Fatalf("%d open files", n)
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}
