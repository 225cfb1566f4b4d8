package log

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestRetentionHoldsToWhatItDecidedAbout: a retention rule decides without the log's
// lock. If the log changes before the lock is taken, the decision must not apply to the
// changes. In this test the active segment has expired when the rule looks at it.
func TestRetentionHoldsToWhatItDecidedAbout(t *testing.T) {
	const now = day0 + 10_000
	keepAll := func(l *Log) error {
		cfg := *l.Config()
		cfg.RetentionMs = -1
		l.Reconfigure(cfg)
		return nil
	}
	for name, tc := range map[string]struct {
		meanwhile func(l *Log) error
		left      string
	}{
		"nothing happens":                {func(*Log) error { return nil }, ""},
		"a record joins the segment":     {func(l *Log) error { return acknowledged(l, now, "d") }, "2:c 3:d"},
		"a record starts a new segment":  {func(l *Log) error { return acknowledged(l, now, "longer") }, "2:c 3:longer"},
		"retention.ms becomes unlimited": {keepAll, "0:a 1:b 2:c"},
		"the end is cut and written anew": {func(l *Log) error {
			if err := l.TruncateTo(2); err != nil {
				return err
			}
			return acknowledged(l, now, "fresh")
		}, "0:a 1:b 2:fresh"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig()
			cfg.RetentionMs, cfg.SegmentBytes = 1000, 140 // two records per segment
			l := mustStart(t, vfs.NewMem(), cfg).log(t)
			for _, v := range []string{"a", "b", "c"} {
				if err := acknowledged(l, day0, v); err != nil {
					t.Fatal(err)
				}
			}
			slow := rule{reason: "retention.ms", inputs: onlyByAge, begin: func(r *retained) due {
				due := expired(r)
				return func(seg, next *segment.Segment) (bool, error) {
					ok, err := due(seg, next)
					if next == nil && err == nil {
						err = tc.meanwhile(l)
					}
					return ok, err
				}
			}}
			if _, err := l.deleteWhile(slow, now); err != nil {
				t.Fatal(err)
			}
			left, err := readAll(l, l.LogStartOffset(), l.LogEndOffset())
			if got := strings.Join(left, " "); err != nil || got != tc.left {
				t.Errorf("%q is left, want %q; %v", got, tc.left, err)
			}
		})
	}
}

// acknowledged appends a record and raises the high watermark above it.
func acknowledged(l *Log, nowMs int64, value string) error {
	_, err := appendValues(l, nowMs, value)
	l.SetHighWatermark(l.LogEndOffset())
	return err
}

// TestRetentionMeetsDeletedTopic: a topic is deleted while retention reads one of its
// files. The missing file is not the disk's fault: the data directory stays online, and
// there is no warning.
func TestRetentionMeetsDeletedTopic(t *testing.T) {
	cfg := testConfig()
	cfg.RetentionMs = 1000
	var h *host
	var looked atomic.Bool
	h = mustStart(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Stat && strings.HasSuffix(op.Path, segment.LogSuffix) && looked.CompareAndSwap(false, true) {
			if err := h.m.Delete(testTP); err != nil {
				t.Error(err)
			}
		}
		return nil
	}}), cfg)
	l := h.log(t)
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1})
	b.Append(-1, nil, []byte("no timestamp")) // retention then uses the time of the file
	raw, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.AppendAsLeader(AppendInput{Records: raw, ProduceVersion: 9}); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(1)
	h.now.Store(day0 + 5000)
	if n := h.m.DeleteOldSegments(); n != 0 || !looked.Load() {
		t.Errorf("%d segments went, retention looked at the file: %v", n, looked.Load())
	}
	if err := h.m.dirs[0].err(); err != nil {
		t.Errorf("the data directory went offline: %v", err)
	}
	if warned := h.logged.String(); warned != "" {
		t.Errorf("logged: %s", warned)
	}
}

// TestRetentionWaitsForTheTopicsSettings: a log that is loaded before the metadata runs
// with the broker's defaults. By those, all its records have expired.
func TestRetentionWaitsForTheTopicsSettings(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), testConfig())
	if err := acknowledged(h.log(t), day0, "kept for ever"); err != nil {
		t.Fatal(err)
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
	h = mustStart(t, h.fs, testConfig())
	h.m.retains.Store(false) // the harness has called StartRetention
	l, ok := h.m.Get(testTP)
	if !ok {
		t.Fatal("the log was not loaded")
	}
	l.SetHighWatermark(1)
	h.now.Add(30 * 86_400_000)
	if n := h.m.DeleteOldSegments(); n != 0 {
		t.Errorf("%d segments went by the broker's defaults", n)
	}
	keep := testConfig()
	keep.RetentionMs = -1
	l.Reconfigure(keep)
	h.m.StartRetention()
	if n := h.m.DeleteOldSegments(); n != 0 {
		t.Errorf("%d segments of a topic went that keeps everything", n)
	}
	l.Reconfigure(testConfig())
	if n := h.m.DeleteOldSegments(); n != 1 {
		t.Errorf("%d segments of a topic went that keeps a week, want 1", n)
	}
}

// TestClockSetBack: the background work goes on if the wall clock is set back.
func TestClockSetBack(t *testing.T) {
	cfg := testConfig()
	cfg.RetentionMs, cfg.RetentionBytes = -1, 0
	h := mustStart(t, vfs.NewMem(), cfg, func(o *ManagerOptions) { o.Uptime, o.Config.RetentionCheckIntervalMs = nil, 1 })
	l := h.log(t)
	h.now.Add(-3_600_000)
	if err := acknowledged(l, day0, "a"); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); l.LogStartOffset() == 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("no retention within a minute, though it is due every millisecond")
		}
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}

// TestProducerExpirationChangesAtRunTime: open logs use a new value of
// producer.id.expiration.ms at the next check.
func TestProducerExpirationChangesAtRunTime(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), testConfig())
	defer func() { _ = h.stop(false) }()
	l := h.log(t)
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, HasProducer: true, ProducerID: 7})
	b.Append(day0, nil, []byte("v"))
	records, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.AppendAsLeader(AppendInput{Records: records, ProduceVersion: 9}); err != nil {
		t.Fatal(err)
	}
	if n := l.Producers().RemoveExpired(day0 + 1000); n != 0 {
		t.Fatalf("%d producers are forgotten after a second", n)
	}
	h.m.Reconfigure(config.LogConfig{ProducerIDExpirationMs: 1000}, inForeground(), config.TopicConfig{})
	if n := l.Producers().RemoveExpired(day0 + 1000); n != 1 || len(l.Producers().All()) != 0 {
		t.Errorf("%d producers are forgotten, %d are left", n, len(l.Producers().All()))
	}
}

// TestOperationMeetsDeletedTopic: a topic is deleted just after an operation found its
// log usable. Any file that is then missing is not the disk's fault.
func TestOperationMeetsDeletedTopic(t *testing.T) {
	for name, operate := range map[string]func(l *Log) error{
		"append":         func(l *Log) error { _, err := appendValues(l, day0, "x"); return err },
		"read":           func(l *Log) error { _, err := l.Read(ReadInput{UpperBound: 3, MaxBytes: 1000}); return err },
		"find a time":    func(l *Log) error { _, _, err := l.OffsetForTimestamp(day0, 3); return err },
		"flush":          (*Log).Flush,
		"truncate":       func(l *Log) error { return l.TruncateTo(1) },
		"truncate fully": func(l *Log) error { return l.TruncateFullyAndStartAt(9) },
		"retention":      func(l *Log) error { _, err := l.DeleteOldSegments(day0 + 1<<40); return err },
	} {
		t.Run(name, func(t *testing.T) {
			cfg := testConfig()
			cfg.SegmentBytes = 100 // one record per segment
			h := mustStart(t, vfs.NewMem(), cfg)
			h.quiet()
			l := h.log(t)
			for range 3 {
				if err := acknowledged(l, day0, "x"); err != nil {
					t.Fatal(err)
				}
			}
			dir := h.m.dirs[0]
			dir.err = func() error {
				dir.err = dir.offlineErr
				if err := h.m.Delete(testTP); err != nil {
					t.Error(err)
				}
				return nil
			}
			err := operate(l)
			if dir.err() != nil {
				t.Errorf("the data directory went offline: %v; the operation said %v", dir.err(), err)
			}
			if err := h.stop(false); err != nil {
				t.Fatal(err)
			}
		})
	}
}
