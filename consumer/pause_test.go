package consumer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	format "github.com/tidemark-io/tidemark/consumer/quarantine"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestPauseTriesOneRecordAtATimeAndQuarantinesNothing(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "group")
	cl.produce(t, topic, 0, 0, 40, 20)
	cfg := cl.config(group, topic)
	cfg.Concurrency, cfg.RetryBackoff, cfg.RetryBackoffMax = 4, time.Millisecond, 4*time.Millisecond
	cfg.QuarantineTopic, cfg.MaxAttempts, cfg.QuarantineBudget = unique(t, "quarantine"), 1, QuarantineBudget{Unlimited: true}
	cfg.BeaconInterval = 50 * time.Millisecond
	var up atomic.Bool
	var calls, running atomic.Int64
	var first sync.WaitGroup
	first.Add(cfg.Concurrency)
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if r.Attempt != 1 {
			t.Errorf("attempt %d: a pause was counted", r.Attempt)
		}
		if up.Load() {
			return Done
		}
		if calls.Add(1) <= int64(cfg.Concurrency) {
			first.Done() // none returns before all have begun, so every later call is a probe
			first.Wait()
		} else {
			defer running.Add(-1)
			if running.Add(1) > 1 {
				t.Error("two probes run at once")
			}
			time.Sleep(time.Millisecond) // the work, during which another probe would show
		}
		return Pause(0).Because(errors.New("the database is away"))
	})
	testkit.Until(t, "many probes", func() bool { return calls.Load() > 50 })
	testkit.Until(t, "the outage in the beacon", func() bool {
		_, text := cl.committed(t, group, topic, 0)
		return strings.Contains(text, "paused=outage") && strings.Contains(text, "the database is away")
	})
	up.Store(true)
	testkit.Until(t, "all records", func() bool {
		line, _ := lineOf(t, c, topic, 0)
		return line.Committed == 40 && line.Paused == ""
	})
	if q, paused, resumed := ev.count(EventQuarantined), ev.count(EventPaused), ev.count(EventResumed); q != 0 || paused != 1 || resumed != 1 {
		t.Errorf("%d records quarantined, %d pauses and %d ends of one; want 0, 1 and 1", q, paused, resumed)
	}
}

func TestOneRecordThatAlwaysPausesDoesNotStopTheOthers(t *testing.T) {
	cl, _ := fake(t)
	topic := cl.topic(t, 1)
	cl.produce(t, topic, 0, 0, 1, 100)
	cfg := cl.config(unique(t, "group"), topic)
	cfg.Concurrency, cfg.RetryBackoff, cfg.RetryBackoffMax = 1, 4*time.Millisecond, 20*time.Millisecond
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if r.Offset == 0 {
			return Pause(0)
		}
		return Done
	})
	testkit.Until(t, "the pause", func() bool { return ev.count(EventPaused) > 0 })
	cl.produce(t, topic, 0, 1, 30, 100)
	testkit.Until(t, "the records of other keys", func() bool {
		line, _ := lineOf(t, c, topic, 0)
		return line.CompletedAhead == 30 && line.Effect == 0
	})
}

func TestALastAttemptThatFailsDuringAnOutageQuarantinesNothing(t *testing.T) {
	cl, _ := fake(t)
	topic := cl.topic(t, 1)
	cl.produce(t, topic, 0, 0, 2, 100)
	cfg := cl.config(unique(t, "group"), topic)
	cfg.Concurrency = 2
	cfg.QuarantineTopic, cfg.MaxAttempts, cfg.QuarantineBudget = unique(t, "quarantine"), 1, QuarantineBudget{Unlimited: true}
	running, paused := make(chan struct{}), make(chan struct{})
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if r.Offset == 0 {
			<-running
			return Pause(time.Hour)
		}
		close(running)
		<-paused
		return Retry(0)
	})
	testkit.Until(t, "the pause", func() bool { return ev.count(EventPaused) > 0 })
	close(paused)
	testkit.Until(t, "the outcome of the second record", func() bool {
		line, _ := lineOf(t, c, topic, 0)
		return line.Running+line.Quarantining == 0
	})
	if line, _ := lineOf(t, c, topic, 0); line.Quarantined != 0 {
		t.Errorf("a record was quarantined: %+v", line)
	}
}

// The record waits for some seconds beyond the outage, while all others are done.
func TestARecordThatOnlyPausedIsNoPoisonHead(t *testing.T) {
	cl, _ := fake(t)
	topic := cl.topic(t, 1)
	cl.produce(t, topic, 0, 0, 100, 100)
	cfg := cl.config(unique(t, "group"), topic)
	cfg.Concurrency, cfg.RetryBackoff, cfg.RetryBackoffMax = 1, 2*time.Second, 2*time.Second
	cfg.PoisonHead, cfg.PartitionWindow = true, 100
	cfg.QuarantineTopic, cfg.QuarantineBudget = unique(t, "quarantine"), QuarantineBudget{Unlimited: true}
	var up atomic.Bool
	c, _ := start(t, cfg, func(context.Context, Record) Outcome {
		if !up.Swap(true) {
			return Pause(0)
		}
		return Done
	})
	var line Line
	testkit.Until(t, "all records", func() bool {
		line, _ = lineOf(t, c, topic, 0)
		return line.Committed == 100
	})
	if line.Quarantined != 0 {
		t.Errorf("a record was quarantined: %+v", line)
	}
}

func TestNoProbeStartsBeforeThePauseIsOver(t *testing.T) {
	o := outage{on: true, dueMs: 1000}
	if before, after := o.room(8, 999), o.room(8, 1000); before != 0 || after != 1 {
		t.Errorf("room for %d handlers before the end and %d at it, want 0 and 1", before, after)
	}
}

func TestRecordsThatRetentionDeletesDuringAPauseLeaveCopiesAndAreStillHandled(t *testing.T) {
	cl, _ := fake(t)
	topic := cl.topic(t, 1)
	cl.produce(t, topic, 0, 0, 12, 3)
	cfg := cl.config(unique(t, "group"), topic)
	// Some records still wait when the bounds are next read after the pause.
	cfg.RetryBackoff, cfg.RetryBackoffMax, cfg.BeaconInterval = 500*time.Millisecond, 500*time.Millisecond, 20*time.Millisecond
	cfg.QuarantineTopic = cl.topic(t, 3)
	var up atomic.Bool
	var got seen
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if !up.Load() {
			return Pause(0)
		}
		got.add(r.Value)
		return Done
	})
	testkit.Until(t, "the pause", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Position == 12 && ev.count(EventPaused) > 0 })
	if _, err := cl.admin(t).DeleteRecords(ctxOf(t), offsets(topic, 0, 10)); err != nil {
		t.Fatal(err)
	}
	type place struct {
		partition int32
		offset    int64
	}
	reader, open := cl.client(t, kgo.ConsumeTopics(cfg.QuarantineTopic)), map[place]int64{}
	read := func(until int) {
		ctx, cancel := context.WithTimeout(ctxOf(t), patience)
		defer cancel()
		for len(open) != until {
			if ctx.Err() != nil {
				t.Fatalf("the quarantine topic has open copies of %v, want %d", open, until)
			}
			for _, r := range reader.PollRecords(ctx, 1).Records() {
				if partition, offset, ok := format.Marked(r.Headers); ok {
					if delete(open, place{partition, offset}); partition != r.Partition {
						t.Errorf("the mark for partition %d is in %d", partition, r.Partition)
					}
				} else if origin, _, _ := format.Parse(r.Headers); origin.Offset >= 10 || string(r.Value) != fmt.Sprint(origin.Offset) {
					t.Errorf("a copy of offset %d with the value %q", origin.Offset, r.Value)
				} else {
					open[place{r.Partition, r.Offset}] = origin.Offset
				}
			}
		}
	}
	read(10)
	up.Store(true)
	read(0)
	testkit.Until(t, "the commit", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 12 })
	if got.distinct() != 12 || ev.count(EventQuarantined) != 0 {
		t.Errorf("%d records were handled and %d quarantined, want 12 and 0", got.distinct(), ev.count(EventQuarantined))
	}
}

func TestARecordIsBlamedForAPauseOnlyAfterAnotherWasDone(t *testing.T) {
	for other, blamed := range map[Outcome]bool{Done: true, Retry(0): false, Quarantine("bad"): false} {
		l := newLoop(&Consumer{cfg: Config{Events: func(Event) {}}}, nil)
		p := &part{a: assignment.New(assignment.Options{})}
		p.a.Deliver(0, 7, 0, nil, 0, &work{})
		timedOut := result{p: p, it: p.a.Next(0), out: Pause(0).Because(errors.New("HTTP 504"))}
		l.pause(timedOut, 0)
		l.resume(other, 1000)
		l.pause(timedOut, 2000)
		if strings.HasPrefix(l.outage.reason, "offset 7 fails again") != blamed {
			t.Errorf("after %v the reason is %q", other, l.outage.reason)
		}
	}
}
