package controller

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/metadata/lateness"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

const (
	stepMs  = 50
	quickMs = 250
)

// room is a controller with brokers that send heartbeats as internal/node/metadata/lifecycle does.
type room struct {
	*world
	brokers []*beater
	// fenced has the time of each broker's first fencing.
	fenced map[int32]int64
	// predecessor, if it is not 0, has been silent for raft since silentSinceMs.
	predecessor   int32
	silentSinceMs int64
	stuckAt       int64 // the last committed offset while commits hang; otherwise 0
}

type beater struct {
	id         int32
	intervalMs int64
	promises   bool
	dueMs      int64
	awaits     int64 // the offset whose commit its last heartbeat waits for
	late       lateness.Peak
	health     replicahealth.Report

	asksForLease             bool
	leaseEndsMs, leaseOffset int64
}

func newRoom(brokers int32, opts Options) *room {
	r := &room{world: newWorld(opts, true), fenced: map[int32]int64{}}
	for b := int32(1); b <= brokers; b++ {
		r.must([]recordschema.MetadataRecord{&recordschema.RegisterBrokerRecord{BrokerID: b, BrokerEpoch: r.next(), Fenced: true}})
		r.brokers = append(r.brokers, &beater{id: b, intervalMs: quickMs, promises: true, health: healthy()})
	}
	return r
}

func (w *world) must(records recs) {
	if err := w.append(records); err != nil {
		panic(err)
	}
}

func (r *room) committed() int64 {
	if r.stuckAt > 0 {
		return r.stuckAt
	}
	return r.next() - 1
}

// pass lets time pass, in which the brokers for which runs is true are not paused.
func (r *room) pass(ms int64, runs func(int32) bool) {
	for end := r.nowMs + ms; r.nowMs < end; r.nowMs += stepMs {
		for _, b := range r.brokers {
			if r.nowMs >= b.dueMs && b.awaits <= r.committed() && runs(b.id) {
				r.send(b)
			}
		}
		if r.predecessor != 0 {
			r.core.SetPredecessor(Predecessor{NodeID: r.predecessor, SilentMs: r.nowMs - r.silentSinceMs})
		}
		if r.nowMs < r.core.NextTickMs() {
			continue
		}
		records := r.core.Tick(r.nowMs).Records
		for _, f := range r.core.Events(records).Fenced {
			if _, again := r.fenced[f.Broker]; !again {
				r.fenced[f.Broker] = r.nowMs
			}
		}
		r.must(records)
	}
}

func (r *room) send(b *beater) {
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = b.id, r.epoch(b.id), r.next()-1
	if b.awaits == 0 {
		b.late.NoteOwn(r.nowMs, r.nowMs-b.dueMs)
	}
	if b.promises {
		apis.HeartbeatInterval.Set(&req.UnknownTags, b.intervalMs)
		apis.HeartbeatLateness.Set(&req.UnknownTags, b.late.Ms(r.nowMs))
	}
	if req.WantFence = b.health.WorstDisk().StuckMs >= replicahealth.HangMs; req.WantFence {
		OnlyHangsTag.Set(&req.UnknownTags)
	}
	b.health.AddToHeartbeat(req)
	if b.asksForLease {
		apis.HeartbeatLease.Set(&req.UnknownTags, 0)
	}
	result := r.core.BrokerHeartbeat(BrokerHeartbeatInput{NowMs: r.nowMs, Req: req, NextOffset: r.next(), CommittedOffset: r.committed()})
	r.must(result.Records)
	if b.dueMs, b.awaits = r.nowMs+b.intervalMs, 0; !result.Settled {
		b.awaits = r.next() - 1
	}
	if lengthMs := apis.HeartbeatLease.Or(&result.Response.UnknownTags, 0); lengthMs > 0 && b.awaits <= r.committed() {
		b.leaseEndsMs = max(b.leaseEndsMs, r.nowMs+lengthMs)
		b.leaseOffset = apis.HeartbeatLeaseOffset.Or(&result.Response.UnknownTags, -1)
	}
}

func allBut(silent ...int32) func(int32) bool {
	return func(id int32) bool { return !slices.Contains(silent, id) }
}

// succeed starts a new controller, 1.5 s after node 1 has sent its last message.
func (r *room) succeed() {
	r.predecessor, r.silentSinceMs = 1, r.nowMs-1500
	r.restart(r.opts)
}

func TestSilence(t *testing.T) {
	const session = 9000
	old := func(b *beater) { b.intervalMs, b.promises = 2000, false }
	for _, tc := range []struct {
		name    string
		brokers int32
		static  map[string]string
		setup   func(*room) // before a calm time
		before  func(*room) // after it
		silent  []int32
		wantMs  int64 // from the silence until broker 1 is fenced, less at most one interval
	}{
		{name: "one of three", brokers: 3, silent: []int32{1}, wantMs: 2000},
		{name: "two of five", brokers: 5, silent: []int32{1, 2}, wantMs: 2000},
		{name: "two of three", brokers: 3, silent: []int32{1, 2}, wantMs: session},
		{name: "all", brokers: 3, silent: []int32{1, 2, 3}, wantMs: session},
		{name: "the only one", brokers: 1, silent: []int32{1}, wantMs: session},
		{name: "the session is set", brokers: 3, static: map[string]string{"broker.session.timeout.ms": "9000"}, silent: []int32{1}, wantMs: session},
		{name: "the interval is set", brokers: 3, setup: func(r *room) { r.brokers[0].intervalMs = 1000 }, silent: []int32{1}, wantMs: 4500},
		{name: "it promises nothing", brokers: 3, setup: func(r *room) { old(r.brokers[0]) }, silent: []int32{1}, wantMs: session},
		{name: "a witness promises nothing", brokers: 3, setup: func(r *room) { old(r.brokers[1]) }, silent: []int32{1}, wantMs: session},
		{name: "the last controller", brokers: 3, before: (*room).succeed, silent: []int32{1}, wantMs: firstWitnessMs + quickMs},
		{name: "another one, for a new controller", brokers: 3, before: func(r *room) { r.restart(r.opts) }, silent: []int32{1}, wantMs: session},
		{name: "it has just come back", brokers: 3, silent: []int32{1}, wantMs: 4000, before: func(r *room) {
			r.pass(3000, allBut(1))
			r.pass(stepMs, allBut())
		}},
		{name: "it has come back again and again", brokers: 3, silent: []int32{1}, wantMs: 8000, before: func(r *room) {
			for range 4 {
				r.pass(10_000, allBut(1))
				r.pass(stepMs, allBut())
			}
		}},
		{name: "it came back long ago", brokers: 3, silent: []int32{1}, wantMs: 2000, before: func(r *room) {
			r.pass(3000, allBut(1))
			r.pass(forgiveMs+1000, allBut())
		}},
		{name: "one was late", brokers: 3, silent: []int32{1}, wantMs: 2000, before: func(r *room) {
			r.pass(1400, allBut(2))
			r.pass(3000, allBut())
		}},
		{name: "two were late", brokers: 3, silent: []int32{1}, wantMs: 4200, before: func(r *room) {
			r.pass(1400, allBut(2, 3))
			r.pass(3000, allBut())
		}},
		{name: "two were late long ago", brokers: 3, silent: []int32{1}, wantMs: 2000, before: func(r *room) {
			r.pass(1400, allBut(2, 3))
			r.pass(120_000, allBut())
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			opts := testOptions(9)
			opts.Static.Values = tc.static
			r := newRoom(tc.brokers, opts)
			if tc.setup != nil {
				tc.setup(r)
			}
			if r.pass(10_000, allBut()); len(r.fenced) > 0 {
				t.Fatalf("fenced in a calm time: %v", r.fenced)
			}
			if tc.before != nil {
				tc.before(r)
			}
			clear(r.fenced)
			beganMs := r.nowMs
			r.pass(10_000, allBut(tc.silent...))
			if got := slices.Sorted(maps.Keys(r.fenced)); !slices.Equal(got, tc.silent) {
				t.Fatalf("fenced %v, want %v", got, tc.silent)
			}
			if got := r.fenced[1] - beganMs; got < tc.wantMs-r.brokers[0].intervalMs || got > tc.wantMs+lookAgainMs {
				t.Errorf("fenced after %d ms, want %d", got, tc.wantMs)
			}
		})
	}
}

func TestBrokerThatWaitsForItsAnswerIsNotSilent(t *testing.T) {
	r := newRoom(3, testOptions(9))
	r.pass(5000, allBut(1))
	r.stuckAt = r.next() - 1
	r.pass(5000, allBut()) // its unfencing does not commit, and the others are answered at once
	r.stuckAt = 0
	if r.pass(5000, allBut()); len(r.fenced) > 0 {
		t.Errorf("fenced %v", r.fenced)
	}
}

// Replicas that lose power together stay eligible, also in a cluster whose other brokers go on.
func TestReplicasThatFallSilentTogetherStayEligible(t *testing.T) {
	r := newRoom(7, testOptions(9))
	for _, rec := range slices.Clone(r.log) {
		if reg, ok := rec.(*recordschema.RegisterBrokerRecord); ok {
			reg.Features = []recordschema.NodeFeature{{Name: "tidemark.version"}}
			r.must(recs{reg})
		}
	}
	r.pass(5000, allBut())
	isr := []int32{1, 2, 3}
	r.must(recs{
		&recordschema.TopicRecord{Name: "t", TopicID: id("t")},
		&recordschema.PartitionRecord{TopicID: id("t"), Replicas: isr, ISR: isr, Leader: 1, Fsynced: true},
	})
	r.pass(3000, allBut(isr...))
	if p, _ := r.core.Image().Topics.Partition(id("t"), 0); !slices.Equal(p.ELR, isr) {
		t.Errorf("the partition is %+v", *p)
	}
}

// Each broker is paused again and again for ten minutes: all together for long, or each by itself
// for times that grow with the load.
func TestPropertyOverloadFencesNobody(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRoom(rapid.Int32Range(2, 5).Draw(t, "brokers"), testOptions(9))
		together, seed := rapid.Bool().Draw(t, "together"), rapid.Uint64().Draw(t, "seed")
		r.pass(5000, allBut())
		r.pass(600_000, overload(r, seed, together))
		if len(r.fenced) > 0 {
			t.Fatalf("fenced %v", r.fenced)
		}
	})
}

func overload(r *room, seed uint64, together bool) func(int32) bool {
	random, beganMs := rand.New(rand.NewPCG(seed, 0)), r.nowMs
	var pauses [6]struct{ fromMs, toMs int64 }
	return func(id int32) bool {
		p, longestMs := &pauses[id], min(1000+(r.nowMs-beganMs)/40, 2500)
		if together {
			p, longestMs = &pauses[0], 8000
		}
		if r.nowMs >= p.toMs {
			p.fromMs = r.nowMs + quickMs + stepMs + random.Int64N(1000)
			p.toMs = p.fromMs + random.Int64N(longestMs)
		}
		return r.nowMs < p.fromMs
	}
}
