package consumer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/quarantine"
)

// quarantined reads n records of a quarantine topic.
func (cl *cluster) quarantined(t testing.TB, topic string, n int) (out []*kgo.Record) {
	t.Helper()
	c := cl.client(t, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(50*time.Millisecond))
	ctx, cancel := context.WithTimeout(ctxOf(t), patience)
	defer cancel()
	for len(out) < n && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { out = append(out, r) })
	}
	return out
}

// TestQuarantine checks that a record is quarantined with its key, value and headers, and
// with its origin and the reason. It is then closed, but does not count as a success.
func TestQuarantine(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		topic, group := cl.topic(t, 1), unique(t, "g")
		bad := &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("bad"), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("7")}, {Key: quarantine.HeaderRedriveCount, Value: []byte("2")}}}
		if err := cl.client(t).ProduceSync(ctxOf(t), bad).FirstErr(); err != nil {
			t.Fatal(err)
		}
		cl.produce(t, topic, 0, 0, 5, 0)
		cfg := cl.config(group, topic)
		cfg.QuarantineTopic = unique(t, "q")
		c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
			switch {
			case string(r.Value) != "bad":
				return Done
			case r.Attempt < 3:
				return Retry(0).Because(errors.New("no such order"))
			}
			return Quarantine("no such order")
		})
		eventually(t, "everything is closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 6 })
		ln, _ := lineOf(t, c, topic, 0)
		s, _ := c.Stats(ctxOf(t))
		if ln.Quarantined != 1 || s.Quarantined != 1 || s.Done != 5 || s.Retried != 2 || ev.count(EventQuarantined) != 1 {
			t.Errorf("line %+v, stats %+v", ln, s)
		}
		rs := cl.quarantined(t, cfg.QuarantineTopic, 1)
		if len(rs) != 1 || string(rs[0].Key) != "k" || string(rs[0].Value) != "bad" || rs[0].Headers[0].Key != "trace" {
			t.Fatalf("quarantined: %+v", rs)
		}
		o, ok, err := quarantine.Parse(rs[0].Headers)
		if !ok || err != nil || o.Topic != topic || o.Offset != 0 || o.Attempts != 3 || o.Reason != "no such order" || o.Group != group || o.Redrives != 2 || o.TimestampMs != bad.Timestamp.UnixMilli() {
			t.Errorf("origin %+v, %v, %v", o, ok, err)
		}
	})
}

// TestQuarantineBudget checks that an outage does not move a topic into quarantine. When
// the outage is over, the records that were held back succeed.
func TestQuarantineBudget(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 200, 0)
	cfg := cl.config(group, topic)
	cfg.Order, cfg.QuarantineTopic, cfg.MaxAttempts = OrderNone, "q", 2
	cfg.QuarantineBudget.PerSuccess = 1e-9 // else a record that fails just before the end may still leave
	var down atomic.Bool
	down.Store(true)
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if down.Load() {
			return Retry(0).Because(errors.New("downstream is away"))
		}
		return Done
	})
	eventually(t, "the outage holds every record back", func() bool { s, _ := c.Stats(ctxOf(t)); return s.QuarantineHeld > 600 })
	eventually(t, "the append of the free one is answered", func() bool { s, _ := c.Stats(ctxOf(t)); return s.Quarantined > 0 })
	eventually(t, "each record that is held was reported", func() bool { return ev.count(EventQuarantineHeld) >= 199 })
	if n := ev.count(EventQuarantineHeld); n != 199 {
		t.Errorf("the outage reported %d records as held, want each of 199 once", n)
	}
	s, _ := c.Stats(ctxOf(t))
	if s.Quarantined != 1 {
		t.Errorf("the outage quarantined %d records, want the one that is free", s.Quarantined)
	}
	if ln, _ := lineOf(t, c, topic, 0); !strings.Contains(ln.Oldest.LastError, "budget") || ln.Oldest.Attempts < 2 {
		t.Errorf("the line does not say why: %+v", ln.Oldest)
	}
	down.Store(false)
	eventually(t, "all are closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 200 })
	if s, _ = c.Stats(ctxOf(t)); s.Done != 199 || s.Quarantined != 1 {
		t.Errorf("done %d, quarantined %d", s.Done, s.Quarantined)
	}
}

// TestHandlersQuarantineNeedsNoBudget checks that records for which the handler returns
// Quarantine are quarantined at once, and leave the budget to records that fail.
func TestHandlersQuarantineNeedsNoBudget(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 6, 0)
	cfg := cl.config(group, topic)
	cfg.QuarantineTopic, cfg.MaxAttempts = "q", 1
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if r.Offset == 5 {
			return Retry(0).Because(errors.New("downstream is away"))
		}
		return Quarantine("malformed")
	})
	eventually(t, "all are closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 6 })
	if s, _ := c.Stats(ctxOf(t)); s.Quarantined != 6 || ev.count(EventQuarantineHeld) != 0 {
		t.Errorf("%d of 6 records are quarantined, %d were held", s.Quarantined, ev.count(EventQuarantineHeld))
	}
}

// TestQuarantineAppendFails checks that a record is closed only when the append is
// acknowledged, and that its handler is not called again meanwhile.
func TestQuarantineAppendFails(t *testing.T) {
	cl, fk := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 3, 0)
	var refuse atomic.Bool
	refuse.Store(true)
	fk.ControlKey(int16(kmsg.Produce), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fk.KeepControl()
		if !refuse.Load() {
			return nil, nil, false
		}
		return refuseProduce(req, kerr.TopicAuthorizationFailed), nil, true
	})
	cfg := cl.config(group, topic)
	cfg.QuarantineTopic = "q"
	var runs atomic.Int64
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if r.Offset == 0 {
			runs.Add(1)
			return Quarantine("bad")
		}
		return Done
	})
	eventually(t, "the append failed several times", func() bool { return ev.count(EventQuarantineHeld) >= 3 })
	if ln, _ := lineOf(t, c, topic, 0); ln.Effect != 0 || ln.Quarantined != 0 {
		t.Errorf("closed without the append: %+v", ln)
	}
	refuse.Store(false)
	eventually(t, "all is closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 3 })
	if runs.Load() != 1 {
		t.Errorf("the handler ran %d times", runs.Load())
	}
}

// TestTopicMadeAgain deletes the quarantine topic, and one that Send has written to, and
// creates them again. The consumer goes on with the new ones.
func TestTopicMadeAgain(t *testing.T) {
	cl, _ := fake(t)
	topic, sent, group := cl.topic(t, 1), cl.topic(t, 1), unique(t, "g")
	cfg := cl.config(group, topic)
	cfg.QuarantineTopic = "q"
	c, _ := start(t, cfg, func(context.Context, Record) Outcome { return Quarantine("bad") })
	send := func(id string) SendResult {
		return c.Send(ctxOf(t), id, &kgo.Record{Topic: sent, Value: []byte("v")})
	}
	cl.produce(t, topic, 0, 0, 1, 0)
	eventually(t, "the first is quarantined", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 1 })
	if r := send("first"); r.Outcome != SendAcked {
		t.Fatalf("%+v", r)
	}
	adm := kadm.NewClient(cl.client(t))
	for _, name := range []string{"q", sent} {
		if _, err := adm.DeleteTopic(ctxOf(t), name); err != nil {
			t.Fatal(err)
		}
		if _, err := adm.CreateTopic(ctxOf(t), 1, 1, nil, name); err != nil {
			t.Fatal(err)
		}
	}
	cl.produce(t, topic, 0, 1, 1, 0)
	eventually(t, "the second is quarantined", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 2 })
	eventually(t, "Send goes on", func() bool { return send("again").Outcome == SendAcked })
}

// TestLargeRecordLeaves quarantines a record that is larger than the client's limit for a
// batch. If the topic accepts it, the copy is complete; otherwise the copy has only
// headers. In both cases the partition continues.
func TestLargeRecordLeaves(t *testing.T) {
	for name, room := range map[string]bool{"the topic was made for it": true, "the topic is too narrow": false} {
		t.Run(name, func(t *testing.T) {
			cl, _ := fake(t)
			topic, group := cl.topic(t, 1, "max.message.bytes", "4194304"), unique(t, "g")
			value := make([]byte, 2<<20)
			_, _ = rand.NewChaCha8([32]byte{}).Read(value) // random, so that it does not compress
			large := &kgo.Record{Topic: topic, Key: []byte("k"), Value: value}
			if err := cl.client(t, kgo.ProducerBatchMaxBytes(8<<20)).ProduceSync(ctxOf(t), large).FirstErr(); err != nil {
				t.Fatal(err)
			}
			cl.produce(t, topic, 0, 0, 5, 0)
			cfg := cl.config(group, topic)
			if cfg.QuarantineTopic = unique(t, "q"); !room {
				cfg.QuarantineTopic = cl.topic(t, 1)
			}
			c, _ := start(t, cfg, func(_ context.Context, r Record) Outcome {
				if len(r.Value) > 1000 {
					return Quarantine("malformed")
				}
				return Done
			})
			eventually(t, "all is closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 6 })
			rs := cl.quarantined(t, cfg.QuarantineTopic, 1)
			o, _, err := quarantine.Parse(rs[0].Headers)
			if err != nil || o.Topic != topic || o.Offset != 0 || o.Reason != "malformed" {
				t.Errorf("origin %+v, %v", o, err)
			}
			if whole := bytes.Equal(rs[0].Value, value) && o.LeftOutBytes == 0; whole != room || !room && o.LeftOutBytes != 2<<20+1 {
				t.Errorf("the copy has %d bytes and says that %d are left out", len(rs[0].Value), o.LeftOutBytes)
			}
		})
	}
}

// TestPoisonHead checks that a record which alone holds up a nearly finished window is
// quarantined. When many records are unfinished, none is.
func TestPoisonHead(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 2000, 0)
	cfg := cl.config(group, topic)
	cfg.Order, cfg.QuarantineTopic, cfg.PoisonHead, cfg.PartitionWindow = OrderNone, "q", true, 500
	var sick atomic.Bool
	sick.Store(true)
	c, ev := start(t, cfg, func(ctx context.Context, r Record) Outcome {
		if r.Offset == 10 { // hangs until it is cancelled
			<-ctx.Done()
			return Retry(0).Because(context.Cause(ctx))
		}
		if sick.Load() && r.Offset > 100 && r.Offset%2 == 0 { // near the head, the last one to be retried would look like poison
			return Retry(0)
		}
		return Done
	})
	eventually(t, "the window is full while much of it is not finished", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Paused == "window" })
	if n := ev.count(EventPoison); n > 0 {
		t.Errorf("a sick downstream was taken for %d poison records", n)
	}
	sick.Store(false)
	eventually(t, "the head leaves and everything is closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 2000 })
	q := ev.of(EventQuarantined)
	if len(q) != 1 || q[0].Offset != 10 || !strings.Contains(q[0].Detail, "holds up its partition") {
		t.Errorf("quarantined: %+v", q)
	}
}

// TestSourceRetention checks that a record is quarantined if retention would delete it
// before its next attempt, so that a copy is left.
func TestSourceRetention(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		topic, group := cl.topic(t, 1, "retention.ms", "3600000"), unique(t, "g")
		cl.produce(t, topic, 0, 0, 3, 0)
		cfg := cl.config(group, topic)
		cfg.QuarantineTopic = unique(t, "q")
		c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
			switch r.Offset {
			case 0:
				return Retry(2 * time.Hour).Because(errors.New("later"))
			case 1:
				if r.Attempt == 1 {
					return Retry(time.Millisecond)
				}
			}
			return Done
		})
		eventually(t, "all is closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 3 })
		q := ev.of(EventQuarantined)
		if len(q) != 1 || q[0].Offset != 0 || !strings.Contains(q[0].Detail, "retention removes the source") {
			t.Errorf("quarantined: %+v", q)
		}
	})
}

// TestOldRecordsAreTriedAgain: in a backfill, all records are older than the retention
// time and still in the log. If a handler fails, such a record must be retried normally
// until retention has really deleted it.
func TestOldRecordsAreTriedAgain(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1, "retention.ms", "3600000"), unique(t, "g")
	kc := cl.client(t)
	for i := range 5 {
		r := &kgo.Record{Topic: topic, Value: []byte(fmt.Sprint(i)), Timestamp: time.Now().Add(-24 * time.Hour)}
		if err := kc.ProduceSync(ctxOf(t), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	cfg := cl.config(group, topic)
	cfg.QuarantineTopic, cfg.Order, cfg.BeaconInterval = "q", OrderNone, 50*time.Millisecond
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		switch {
		case r.Offset == 4:
			return Retry(time.Hour).Because(errors.New("not now"))
		case r.Attempt == 1:
			return Retry(0).Because(errors.New("503"))
		}
		return Done
	})
	eventually(t, "the others are closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 4 && ln.RetryWait == 1 })
	if q := ev.of(EventQuarantined); len(q) > 0 {
		t.Errorf("quarantined after one attempt: %+v", q)
	}
	if _, err := cl.admin(t).DeleteRecords(ctxOf(t), offsets(topic, 0, 5)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the one that waits leaves a copy when its source is gone", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 5 })
	if q := ev.of(EventQuarantined); len(q) != 1 || q[0].Offset != 4 || !strings.Contains(q[0].Detail, "not now") {
		t.Errorf("quarantined: %+v", q)
	}
}

// TestProcessingDeadline checks that the deadline ends the context of a handler and is
// counted. If the handler ignores that for StuckAfter, the member leaves the group.
func TestProcessingDeadline(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		topic, group := cl.topic(t, 1), unique(t, "g")
		cl.produce(t, topic, 0, 0, 3, 0)
		cfg := cl.config(group, topic)
		cfg.Order, cfg.ProcessingDeadline, cfg.DrainTimeout = OrderPartition, 300*time.Millisecond, 100*time.Millisecond
		var cause atomic.Value
		release := make(chan struct{})
		defer close(release)
		handle := func(ctx context.Context, r Record) Outcome {
			switch {
			case r.Offset == 0 && r.Attempt == 1:
				<-ctx.Done()
				cause.Store(context.Cause(ctx).Error())
				return Retry(0)
			case r.Offset == 1:
				<-release // ignores the end of its context
			}
			return Done
		}

		// The handler that heeds the deadline must not count as stuck, however late it gets the CPU.
		cfg.StuckAfter = time.Hour
		c, _ := start(t, cfg, handle)
		cl.awaitCommit(t, group, topic, 0, 1)
		if cause.Load() != ErrProcessingDeadline.Error() {
			t.Errorf("cause %v", cause.Load())
		}
		stop(t, c)

		cfg.StuckAfter = 500 * time.Millisecond
		c, ev := start(t, cfg, handle)
		eventually(t, "the stuck handler ends the membership", func() bool { return errors.Is(c.Err(), ErrStuck) })
		if err := c.Wait(ctxOf(t)); !errors.Is(err, ErrStuck) {
			t.Errorf("Wait: %v", err)
		}
		if ev.count(EventDeadline) < 1 || ev.count(EventStuck) < 1 {
			t.Error("deadline and stuck were not reported")
		}
		if at, _ := cl.committed(t, group, topic, 0); at != 1 {
			t.Errorf("committed %d, want 1", at)
		}
		var next atomic.Int64
		next.Store(-1)
		start(t, cl.config(group, topic), func(_ context.Context, r Record) Outcome {
			next.CompareAndSwap(-1, r.Offset)
			return Done
		})
		eventually(t, "another member goes on", func() bool { return next.Load() == 1 })
	})
}

// TestPanicIsARetry checks that a panic in a handler only makes its record wait for a
// retry.
func TestPanicIsARetry(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 3, 0)
	c, ev := start(t, cl.config(group, topic), func(_ context.Context, r Record) Outcome {
		if r.Offset == 1 && r.Attempt < 3 {
			panic("oops")
		}
		return Done
	})
	eventually(t, "all is closed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 3 })
	if ev.count(EventPanic) != 2 {
		t.Errorf("%d panics were reported", ev.count(EventPanic))
	}
}

// TestCompletionLine checks that the logger shows which records hold up the commit, only
// for the chosen partition.
func TestCompletionLine(t *testing.T) { everywhere(t, testCompletionLine) }

func testCompletionLine(t *testing.T, cl *cluster) {
	topic, group := cl.topic(t, 2), unique(t, "g")
	cl.produce(t, topic, 0, 0, 13, 0)
	cl.produce(t, topic, 1, 0, 13, 0)
	var mu sync.Mutex
	var log bytes.Buffer
	cfg := cl.config(group, topic)
	cfg.Order = OrderNone
	cfg.Logger = slog.New(slog.NewTextHandler(&lockedWriter{mu: &mu, w: &log}, nil))
	cfg.LogCompletion = func(_ string, partition int32) bool { return partition == 0 }
	var s steps
	c, _ := start(t, cfg, func(ctx context.Context, r Record) Outcome {
		if r.Partition == 1 {
			return Done
		}
		return s.handle(ctx, r)
	})
	for o := range int64(13) {
		if o != 10 {
			s.finish(o)
		}
	}
	has := func(want string) func() bool {
		return func() bool { mu.Lock(); defer mu.Unlock(); return strings.Contains(log.String(), want) }
	}
	eventually(t, "the log shows that 10 holds up 11 and 12", has(`delivered=[10,11,12] completed={11,12} next=10`))
	if err := c.SetLogCompletion(ctxOf(t), topic, 0, false); err != nil {
		t.Fatal(err)
	}
	s.finish(10)
	eventually(t, "it is done", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Effect == 13 })
	if has("next=13")() || has("partition=1 ")() {
		t.Error("a line was written that is switched off")
	}
}

type lockedWriter struct {
	mu *sync.Mutex
	w  *bytes.Buffer
}

func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(b)
}

// TestDrainAndResume checks that a drained group has equal position, effect and committed
// offset and fetches nothing, and that Resume continues.
func TestDrainAndResume(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		topic, group := cl.topic(t, 2), unique(t, "g")
		cl.produce(t, topic, 0, 0, 500, 10)
		cl.produce(t, topic, 1, 500, 500, 10)
		var got seen
		c, _ := start(t, cl.config(group, topic), func(_ context.Context, r Record) Outcome {
			if r.Offset%50 == 0 && r.Attempt == 1 {
				return Retry(20 * time.Millisecond)
			}
			got.add(r.Value)
			return Done
		})
		eventually(t, "it is under way", func() bool { return got.distinct() > 100 })
		if err := c.Drain(ctxOf(t)); err != nil {
			t.Fatal(err)
		}
		n := got.distinct()
		lines, err := c.Line(ctxOf(t))
		for _, ln := range lines {
			if ln.Position != ln.Effect || ln.Effect != ln.Committed || ln.Queued+ln.Running+ln.RetryWait > 0 || ln.Paused != "drain" {
				t.Errorf("not drained: %+v (%v)", ln, err)
			}
		}
		cl.produce(t, topic, 0, 2000, 10, 0)
		s0, _ := c.Stats(ctxOf(t))
		eventually(t, "a second passes", func() bool {
			s, _ := c.Stats(ctxOf(t))
			return s.SincePoll > s0.SincePoll+time.Second || s.SincePoll < 0
		})
		if got.distinct() != n {
			t.Errorf("%d records were handled while drained", got.distinct()-n)
		}
		if err := c.Resume(ctxOf(t)); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the rest is handled", func() bool { return got.distinct() == 1010 })
	})
}

// TestMetrics checks that every series has a value, and that a value which could not be
// read is left out and not 0.
func TestMetrics(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 7, 0)
	g := hold("6")
	defer g.free()
	c, _ := start(t, cl.config(group, topic), g.handle)
	eventually(t, "6 is committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 6 })
	var b bytes.Buffer
	if err := c.WriteMetrics(ctxOf(t), &b); err != nil {
		t.Fatal(err)
	}
	labels := fmt.Sprintf("{group=%q,topic=%q,partition=\"0\"", group, topic)
	for _, want := range []string{
		"tidemark_committed_offset" + labels + "} 6\n", "tidemark_effect_watermark" + labels + "} 6\n",
		"tidemark_position" + labels + "} 7\n", "tidemark_log_end_offset" + labels + "} 7\n",
		"tidemark_inflight" + labels + ",stage=\"running\"} 1\n", "tidemark_oldest_inflight_age_seconds" + labels,
		fmt.Sprintf("tidemark_effects_total{group=%q,outcome=\"done\"} 6\n", group),
		fmt.Sprintf("tidemark_static_wait_seconds{group=%q} 0\n", group),
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("missing %q", want)
		}
	}
	if strings.Contains(b.String(), "tidemark_paused{") {
		t.Error("a partition that is not paused has a paused series")
	}
}
