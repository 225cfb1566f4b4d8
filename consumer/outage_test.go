package consumer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/beacon"
)

// TestBrokerRestart restarts the broker while records are being processed. No record may
// be lost, and the consumer must continue by itself.
func TestBrokerRestart(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		topic, group := cl.topic(t, 2), unique(t, "g")
		cl.produce(t, topic, 0, 0, 200, 10)
		var got seen
		g := hold("50")
		defer g.free()
		c, _ := start(t, cl.config(group, topic), func(ctx context.Context, r Record) Outcome {
			out := g.handle(ctx, r)
			got.add(r.Value)
			return out
		})
		eventually(t, "it is under way", func() bool { return got.distinct() > 100 && g.started.of("50") > 0 })
		cl.restart()
		g.free()
		cl.produce(t, topic, 1, 1000, 200, 10)
		eventually(t, "all are handled", func() bool { return got.distinct() == 400 })
		eventually(t, "all are committed", func() bool {
			a, _ := cl.committed(t, group, topic, 0)
			b, _ := cl.committed(t, group, topic, 1)
			return a == 200 && b == 200
		})
		if err := c.Err(); err != nil {
			t.Error(err)
		}
	})
}

// TestTruncatedLog truncates the log below the position. Below the cut, finished records
// stay finished and unfinished ones are read again. Everything above it is read again.
func TestTruncatedLog(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 100, 0)
	g := hold("50")
	defer g.free()
	cfg := cl.config(group, topic)
	cfg.Order = OrderNone
	c, ev := start(t, cfg, g.handle)
	eventually(t, "all but 50 are finished", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Effect == 50 && ln.CompletedAhead == 49 })
	if err := c.onLoop(ctxOf(t), func(l *loop) {
		p := l.order[0]
		l.fetchError(p, topic, 0, &kgo.ErrDataLoss{Topic: topic, Partition: 0, ConsumedTo: 100, ResetTo: 80}, nowMs())
		if epoch := l.order[0].a.EffectEpoch(); epoch != 0 {
			t.Errorf("the next commit would carry epoch %d: nobody could tell when the log is cut again", epoch)
		}
	}); err != nil {
		t.Fatal(err)
	}
	eventually(t, "80 and up are read again", func() bool { return g.started.of("99") == 2 && g.started.of("80") == 2 })
	eventually(t, "50 is read again", func() bool { return g.started.of("50") == 2 })
	g.free()
	eventually(t, "everything is committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 100 })
	for v, want := range map[string]int{"0": 1, "49": 1, "51": 1, "79": 1} {
		if g.started.of(v) != want {
			t.Errorf("%s ran %d times, want %d", v, g.started.of(v), want)
		}
	}
	eventually(t, "the first run of 50 has returned", func() bool { return ev.count(EventStale) > 0 })
	if ev.count(EventTruncated) != 1 || ev.count(EventStale) != 1 {
		t.Errorf("truncated %d, stale %d events", ev.count(EventTruncated), ev.count(EventStale))
	}
}

// TestNewRecordsInPlaceOfLostOnesAreHandled: record 5 was waiting for a retry and 6 to 14
// were finished when a power cut truncated the log at 10. The commit and its metadata
// survived. The next owner must process the new records at 10 to 14, and must not repeat
// 6 to 9.
func TestNewRecordsInPlaceOfLostOnesAreHandled(t *testing.T) {
	for _, said := range []int32{0, -1} { // metadata with and without the leader epoch
		cl, fk := fake(t)
		topic, group := cl.topic(t, 1), unique(t, "g")
		cl.produce(t, topic, 0, 0, 10, 0)
		b := beacon.Beacon{AtMs: nowMs(), Position: 15, Effect: 5, OldestOffset: 5, Done: beacon.Set{{First: 6, Last: 14}}, DoneEpoch: said}
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: topic, At: 5, LeaderEpoch: 0, Metadata: beacon.Encode(b, 1024)})
		if err := cl.admin(t).CommitAllOffsets(ctxOf(t), group, offsets); err != nil {
			t.Fatal(err)
		}
		if err := fk.MoveTopicPartition(topic, 0, 0); err != nil { // like the election after a restart
			t.Fatal(err)
		}
		cl.produce(t, topic, 0, 10, 10, 0)
		var got seen
		c, _ := start(t, cl.config(group, topic), func(_ context.Context, r Record) Outcome { got.add(r.Value); return Done })
		eventually(t, "all is committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 20 })
		for v, want := range map[string]int{"5": 1, "6": 0, "9": 0, "10": 1, "14": 1, "15": 1} {
			if got.of(v) != want {
				t.Errorf("a beacon of epoch %d: %s ran %d times, want %d", said, v, got.of(v), want)
			}
		}
	}
}

// TestCommitBeyondTheCut: the committed offset itself was lost with the end of the log.
// The next owner must go back to where the log was truncated and no further, however much
// was written since.
func TestCommitBeyondTheCut(t *testing.T) {
	for _, since := range []int{10, 3} {
		t.Run(fmt.Sprint(since, " new records"), func(t *testing.T) { commitBeyondTheCut(t, since) })
	}
}

// cutLog returns a cluster whose group had committed the log end at 15. Then the log was
// truncated at 10 and new records were written.
func cutLog(t *testing.T, since int) (cl *cluster, topic, group string) {
	cl, fk := fake(t)
	topic, group = cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 10, 0)
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: topic, At: 15, LeaderEpoch: 0})
	if err := cl.admin(t).CommitAllOffsets(ctxOf(t), group, offsets); err != nil {
		t.Fatal(err)
	}
	if err := fk.MoveTopicPartition(topic, 0, 0); err != nil { // like the election after a restart
		t.Fatal(err)
	}
	cl.produce(t, topic, 0, 10, since, 0)
	return cl, topic, group
}

func commitBeyondTheCut(t *testing.T, since int) {
	cl, topic, group := cutLog(t, since)
	var got seen
	c, ev := start(t, cl.config(group, topic), func(_ context.Context, r Record) Outcome { got.add(r.Value); return Done })
	eventually(t, "the end is committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == int64(10+since) })
	if got.of("9") != 0 || got.distinct() != since || len(got.repeated()) > 0 || ev.count(EventTruncated) != 1 {
		t.Errorf("handled %v, %d truncations reported", got.n, ev.count(EventTruncated))
	}
}

// TestTruncationBehindItsRecords: one poll has the first records after the cut, and only
// then the error that tells of the cut. That is one truncation, and the next commit must
// carry the leader epoch that the error names.
func TestTruncationBehindItsRecords(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 10, 0)
	c, ev := start(t, cl.config(group, topic), func(context.Context, Record) Outcome { return Done })
	eventually(t, "all is committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 10 })
	poll := kgo.Fetches{{Topics: []kgo.FetchTopic{{Topic: topic, Partitions: []kgo.FetchPartition{
		{HighWatermark: 6, Records: []*kgo.Record{{Topic: topic, Offset: 5, LeaderEpoch: 1}}},
		{Err: &kgo.ErrDataLoss{Topic: topic, ConsumedTo: 10, ResetTo: 5, ResetToEpoch: 0}},
	}}}}}
	if err := c.onLoop(ctxOf(t), func(l *loop) {
		l.intake(polled{poll, make(chan seeks, 1)}, nowMs())
		if a := l.order[0].a; a.Position() != 5 || a.EffectEpoch() != 0 {
			t.Errorf("goes on at offset %d after epoch %d, want 5 after 0", a.Position(), a.EffectEpoch())
		}
	}); err != nil {
		t.Fatal(err)
	}
	if got := ev.of(EventTruncated); len(got) != 1 {
		t.Errorf("truncations reported: %v", got)
	}
}

// TestOnAssignedIsAskedAgain: the effect store does not answer when the partition is
// assigned. Until it does, the commit metadata must tell who holds the partition and why.
// Then the partition must start by itself.
func TestOnAssignedIsAskedAgain(t *testing.T) { everywhere(t, testOnAssignedIsAskedAgain) }

func testOnAssignedIsAskedAgain(t *testing.T, cl *cluster) {
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 10, 0)
	if err := cl.admin(t).CommitAllOffsets(ctxOf(t), group, offsets(topic, 0, 3)); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.admin(t).DeleteRecords(ctxOf(t), offsets(topic, 0, 5)); err != nil {
		t.Fatal(err)
	}
	var up atomic.Bool
	cfg := cl.config(group, topic)
	cfg.OnAssigned = func(_ context.Context, _ string, _ int32, start int64) error {
		if start != 5 {
			t.Errorf("asked about offset %d", start)
		}
		if !up.Load() {
			return errors.New("database: connection refused")
		}
		return nil
	}
	var got seen
	c, _ := start(t, cfg, func(_ context.Context, r Record) Outcome { got.add(r.Value); return Done })
	eventually(t, "others see why it is held", func() bool {
		at, text := cl.committed(t, group, topic, 0)
		b, err := beacon.Decode(text)
		return err == nil && at == 3 && b.Paused == "held" && strings.Contains(b.LastError, "connection refused")
	})
	up.Store(true)
	eventually(t, "the rest is handled and committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 10 && ln.Held == nil })
	if got.distinct() != 5 || got.of("5") != 1 {
		t.Errorf("handled: %v", got.n)
	}
}

// TestSickTopicLeavesRoom: the handlers of one topic fail, and its records reach the
// bound over all partitions. Another topic must still be consumed.
func TestSickTopicLeavesRoom(t *testing.T) {
	cl, _ := fake(t)
	sick, well, group := cl.topic(t, 6), cl.topic(t, 1), unique(t, "g")
	for p := range int32(6) {
		cl.produce(t, sick, p, 0, 100, 0)
	}
	cfg := cl.config(group, sick, well)
	cfg.Order, cfg.PartitionRecords, cfg.TotalRecords = OrderNone, 10, 50
	var got seen
	c, _ := start(t, cfg, func(_ context.Context, r Record) Outcome {
		if r.Topic == sick {
			return Retry(0)
		}
		got.add(r.Value)
		return Done
	})
	eventually(t, "the bound of all is reached", func() bool {
		total := 0
		for p := range int32(6) {
			if ln, _ := lineOf(t, c, sick, p); ln.Paused == "total" {
				total++
			}
		}
		return total > 0
	})
	cl.produce(t, well, 0, 0, 200, 0)
	eventually(t, "the healthy topic is handled", func() bool { return got.distinct() == 200 })
}

// TestOnePartitionWithoutLeader: the log bounds of one partition cannot be read when it
// is assigned. The others must start at once, and this one later. Nothing may be
// committed for it before its start is known.
func TestOnePartitionWithoutLeader(t *testing.T) {
	cl, fk := fake(t)
	topic, group := cl.topic(t, 2), unique(t, "g")
	cl.produce(t, topic, 0, 0, 10, 0)
	cl.produce(t, topic, 1, 10, 10, 0)
	if _, err := cl.admin(t).DeleteRecords(ctxOf(t), offsets(topic, 1, 5)); err != nil {
		t.Fatal(err)
	}
	commits := watchCommits(fk)
	var away atomic.Bool
	away.Store(true)
	fk.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fk.KeepControl()
		r := req.(*kmsg.ListOffsetsRequest)
		if !away.Load() {
			return nil, nil, false
		}
		resp := r.ResponseKind().(*kmsg.ListOffsetsResponse)
		for _, rt := range r.Topics {
			t := kmsg.NewListOffsetsResponseTopic()
			t.Topic = rt.Topic
			for _, rp := range rt.Partitions {
				p := kmsg.NewListOffsetsResponseTopicPartition()
				p.Partition, p.LeaderEpoch = rp.Partition, -1
				if rp.Partition == 1 {
					p.ErrorCode = kerr.TopicAuthorizationFailed.Code // an error that the client does not retry itself
				} else if p.Offset = 0; rp.Timestamp == -1 {
					p.Offset = 10
				}
				t.Partitions = append(t.Partitions, p)
			}
			resp.Topics = append(resp.Topics, t)
		}
		return resp, nil, true
	})
	var got seen
	c, ev := start(t, cl.config(group, topic), func(_ context.Context, r Record) Outcome { got.add(r.Value); return Done })
	eventually(t, "the other partition is handled", func() bool { return got.distinct() == 10 })
	// Only partition 1 may be held, and only once. The error must not hold partition 0
	// too, whichever of the two is listed first.
	if held := ev.of(EventHeld); len(held) != 1 || held[0].Partition != 1 {
		t.Errorf("held: %+v, want partition 1 once", held)
	}
	away.Store(false)
	eventually(t, "it follows", func() bool { return got.distinct() == 15 })
	eventually(t, "it commits", func() bool { ln, _ := lineOf(t, c, topic, 1); return ln.Committed == 10 && ln.Held == nil })
	for _, sent := range commits.drain() {
		if sent.partition == 1 && sent.offset < 5 {
			t.Errorf("committed %d, where the log starts at 5", sent.offset)
		}
	}
	if ev.count(EventLost) > 0 {
		t.Error("the membership was lost over it")
	}
}

// TestHeldPartitionCommitsWhatWasDone: retention passes the position while records are
// being processed, and StartNone holds the partition. The records that are finished then
// must still be committed, together with the reason of the hold.
func TestHeldPartitionCommitsWhatWasDone(t *testing.T) {
	cl, _ := fake(t)
	topic, group := cl.topic(t, 1), unique(t, "g")
	cl.produce(t, topic, 0, 0, 10, 0)
	if err := cl.admin(t).CommitAllOffsets(ctxOf(t), group, offsets(topic, 0, 0)); err != nil {
		t.Fatal(err)
	}
	g := hold("5")
	defer g.free()
	cfg := cl.config(group, topic)
	cfg.Start, cfg.Order = StartNone, OrderNone
	c, _ := start(t, cfg, g.handle)
	eventually(t, "nine are finished", func() bool { return g.finished.distinct() == 9 })
	if err := c.onLoop(ctxOf(t), func(l *loop) { l.repaired(l.order[0], 20, 30, nowMs()) }); err != nil {
		t.Fatal(err)
	}
	g.free()
	eventually(t, "all ten are committed, and others see why it is held", func() bool {
		at, text := cl.committed(t, group, topic, 0)
		b, err := beacon.Decode(text)
		return err == nil && at == 10 && b.Paused == "held" && b.LastError != ""
	})
}

// TestRefusedPartitionOfACutLog: a power cut removed the end of the log with the
// committed offset, and OnAssigned refuses the partition. It must not start before
// OnAssigned agrees, and then it must start where the log was truncated.
func TestRefusedPartitionOfACutLog(t *testing.T) {
	cl, topic, group := cutLog(t, 10)
	var asked atomic.Int64 // the start with which OnAssigned was last called
	var up atomic.Bool
	cfg := cl.config(group, topic)
	cfg.OnAssigned = func(_ context.Context, _ string, _ int32, start int64) error {
		asked.Store(start)
		if !up.Load() {
			return errors.New("database: connection refused")
		}
		return nil
	}
	var got seen
	c, ev := start(t, cfg, func(_ context.Context, r Record) Outcome { got.add(r.Value); return Done })
	eventually(t, "it is asked about the new start", func() bool { return asked.Load() == 10 || got.distinct() > 0 })
	if got.distinct() > 0 {
		t.Errorf("handled although refused: %v", got.n)
	}
	up.Store(true)
	eventually(t, "the end is committed", func() bool { ln, _ := lineOf(t, c, topic, 0); return ln.Committed == 20 })
	if got.of("9") != 0 || got.distinct() != 10 || len(got.repeated()) > 0 || ev.count(EventTruncated) == 0 {
		t.Errorf("handled %v, %d truncations reported", got.n, ev.count(EventTruncated))
	}
}
