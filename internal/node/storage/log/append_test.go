package log

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestLogAppendTimeFollowsOffsets: while one batch is being checked, another producer's
// batch is appended. The record that comes later in the log must not have the earlier
// time.
func TestLogAppendTimeFollowsOffsets(t *testing.T) {
	cfg := testConfig()
	cfg.MessageTimestampLogAppend = true
	clock, other := day0, func() {}
	h := mustStart(t, vfs.NewMem(), cfg, func(o *ManagerOptions) {
		o.Now = func() int64 {
			clock++
			now, meanwhile := clock, other
			other = func() {}
			meanwhile()
			return now
		}
	})
	l := h.log(t)
	var overtook AppendInfo
	other = func() {
		var err error
		if overtook, err = appendValues(l, day0, "overtakes"); err != nil {
			t.Error(err)
		}
	}
	slow, err := appendValues(l, day0, "slow")
	if err != nil {
		t.Fatal(err)
	}
	if overtook.FirstOffset != 0 || slow.FirstOffset != 1 || slow.LogAppendTimeMs < overtook.LogAppendTimeMs {
		t.Errorf("offset %d was appended at t+%d, offset %d at t+%d", overtook.FirstOffset, overtook.LogAppendTimeMs-day0, slow.FirstOffset, slow.LogAppendTimeMs-day0)
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}

// TestJitterStaysWithinTheAgeOfASegment: with a jitter above segment.ms, every append
// would roll a segment.
func TestJitterStaysWithinTheAgeOfASegment(t *testing.T) {
	cfg := testConfig()
	cfg.CleanupCompact, cfg.MaxCompactionLagMs, cfg.SegmentJitterMs = true, 1000, 5000
	h := mustStart(t, vfs.NewMem(), cfg, func(o *ManagerOptions) { o.Jitter = func(maxMs int64) int64 { return maxMs - 1 } })
	l := h.log(t)
	for range 3 {
		b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1})
		b.Append(day0, []byte("key"), nil)
		raw, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.AppendAsLeader(AppendInput{Records: raw, ProduceVersion: 9}); err != nil {
			t.Fatal(err)
		}
	}
	if n := l.SegmentCount(); n != 1 {
		t.Errorf("%d segments for 3 records of the same millisecond", n)
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}

// TestTxnTrap13_BackfillRetryIsADuplicate: an idempotent producer writes records that are two days
// old, which is longer than producer.id.expiration.ms. The response gets lost, expired
// producers are removed, and the producer sends the batch again.
func TestTxnTrap13_BackfillRetryIsADuplicate(t *testing.T) {
	for name, meanwhile := range map[string]func(h *host) error{
		"running":       func(*host) error { return nil },
		"clean restart": func(h *host) error { return h.stop(true) },
		"kill":          func(h *host) error { return h.stop(false) },
	} {
		t.Run(name, func(t *testing.T) {
			h := mustStart(t, vfs.NewMem(), testConfig())
			send := func() AppendInfo {
				b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, HasProducer: true, ProducerID: 7})
				b.Append(day0-2*86_400_000, nil, []byte("of the day before yesterday"))
				raw, err := b.Build()
				if err != nil {
					t.Fatal(err)
				}
				info, err := h.log(t).AppendAsLeader(AppendInput{Records: raw, ProduceVersion: 9})
				if err != nil {
					t.Fatal(err)
				}
				return info
			}
			first := send()
			if err := meanwhile(h); err != nil {
				t.Fatal(err)
			}
			if name != "running" {
				h = mustStart(t, h.fs, testConfig())
			}
			h.m.removeExpiredProducers()
			if again := send(); !again.Duplicate || again.FirstOffset != first.FirstOffset {
				t.Errorf("written at offset %d, and again at %d", first.FirstOffset, again.FirstOffset)
			}
			h.now.Add(86_400_000)
			h.m.removeExpiredProducers()
			if left := h.log(t).Producers().All(); len(left) > 0 {
				t.Errorf("a producer that wrote nothing for a day is still known: %+v", left)
			}
		})
	}
}

// TestLogAppendTimeFollowsTheClock: if the clock is set back, later records get earlier
// times, as in Kafka. Otherwise a clock that was a year ahead for a moment would stamp all
// records for a year with the same time.
func TestLogAppendTimeFollowsTheClock(t *testing.T) {
	cfg := testConfig()
	cfg.MessageTimestampLogAppend = true
	h := mustStart(t, vfs.NewMem(), cfg)
	l := h.log(t)
	for _, nowMs := range []int64{day0 + 1000, day0 + 1} {
		h.now.Store(nowMs)
		info, err := appendValues(l, 5, "a")
		if err != nil || info.LogAppendTimeMs != nowMs {
			t.Errorf("at %d the record gets the time %d: %v", nowMs, info.LogAppendTimeMs, err)
		}
	}
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
}
