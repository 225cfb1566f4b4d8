package partition

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// rejoin is leader 3 with follower 2 in sync. Follower 1 is outside the ISR, and next in line once it is back.
type rejoin struct {
	*Core
	nowMs    int64
	has      map[int32]int64 // what each follower has, or is on its way to it
	acked    int64
	proposal *AlterPartition
}

func newRejoin() *rejoin {
	c := New(Config{
		NodeID: 3, MinISR: 2, Strict: true, StallTimeMaxMs: 1000, LagTimeMaxMs: 30_000,
		Peers: &fakePeers{}, Brokers: func(int32) Broker { return Broker{Known: true} },
	}, 0)
	c.BecomeLeader(0, State{Leader: 3, Replicas: []int32{3, 1, 2}, ISR: []int32{3, 2}, Fsynced: true}, LogEnds{})
	return &rejoin{Core: c, has: map[int32]int64{}}
}

func (r *rejoin) produce() {
	end := r.logEnd + 1
	r.LocalAppended(r.nowMs, end)
	r.LocalDurable(r.nowMs, end)
	r.AckedAloneBelow(end)
}

// acknowledge sends the log to the heir, and answers what may be answered.
func (r *rejoin) acknowledge() {
	v := r.View()
	r.has[v.Heir] = r.logEnd
	for r.acked < r.logEnd {
		reached := Reached{Durable: r.logEnd, HighWatermark: r.hw, Delivered: r.logEnd, Lease: brokerlease.Steady}
		if done, _ := v.Acked(Append{Acks: 1, NextOffset: r.acked + 1, Reign: v.Reign}, reached); !done {
			return
		}
		r.acked++
	}
}

func (r *rejoin) fetch(id int32, offset int64) {
	r.has[id] = max(r.has[id], offset)
	fx, _ := r.ReplicaFetched(r.nowMs, ReplicaFetch{ReplicaID: id, BrokerEpoch: -1, FetchOffset: offset, Durable: offset, LeaderEnd: r.logEnd})
	if fx.Alter != nil {
		r.proposal = fx.Alter
	}
}

func (r *rejoin) answer(code kerrors.Code) {
	if r.proposal != nil {
		r.AlterPartitionResult(r.nowMs, AlterResult{
			Token: r.proposal.Token, Code: code, PartitionEpoch: r.partitionEpoch + 1, ISR: []int32{3, 2, 1},
		})
		r.proposal = nil
	}
}

// learnFromMetadata applies the proposal before its answer arrives.
func (r *rejoin) learnFromMetadata() {
	if r.proposal != nil {
		state := State{Leader: 3, PartitionEpoch: r.partitionEpoch + 1, Replicas: r.replicas, ISR: []int32{3, 2, 1}, Fsynced: true}
		r.BecomeLeader(r.nowMs, state, LogEnds{End: r.logEnd, Durable: r.logEnd})
		r.proposal = nil
	}
}

// Whenever the leader is paused, the follower that the controller may elect has all that was acknowledged.
func TestARejoiningFollowerHasWhatAcksOneAcknowledged(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		r := newRejoin()
		for range rapid.IntRange(1, 60).Draw(rt, "steps") {
			switch rapid.IntRange(0, 6).Draw(rt, "op") {
			case 0, 1:
				r.produce()
			case 2, 3:
				id := rapid.Int32Range(1, 2).Draw(rt, "follower")
				r.fetch(id, rapid.Int64Range(max(r.remote(id).logEnd, 0), r.logEnd).Draw(rt, "offset"))
			case 4:
				r.answer(rapid.SampledFrom([]kerrors.Code{kerrors.None, kerrors.IneligibleReplica}).Draw(rt, "answer"))
			case 5:
				r.nowMs++
				r.Tick(r.nowMs)
			case 6:
				r.learnFromMetadata()
			}
			r.acknowledge()
			if slices.Contains(r.maximal, 1) && r.has[1] < r.acked {
				rt.Fatalf("broker 1 may be elected with %d of %d acknowledged records", r.has[1], r.acked)
			}
			if !slices.Contains(r.committed, 1) && r.has[2] < r.acked {
				rt.Fatalf("broker 2 may be elected with %d of %d acknowledged records", r.has[2], r.acked)
			}
		}
	})
}

func TestABusyAcksOneProducerKeepsNoFollowerOut(t *testing.T) {
	r := newRejoin()
	for range 3 { // both followers are always one record behind
		r.produce()
		r.acknowledge()
		r.fetch(2, r.logEnd-1)
		r.fetch(1, r.logEnd-1)
	}
	r.answer(kerrors.None)
	if r.acknowledge(); !r.HasInISR(1) || r.acked != r.logEnd {
		t.Errorf("the ISR is %v, and %d of %d records are acknowledged", r.committed, r.acked, r.logEnd)
	}
}

func TestAcksOneStopsWaitingForAFollowerThatDiesWhileItRejoins(t *testing.T) {
	r := newRejoin()
	r.produce()
	r.fetch(1, 0)
	r.produce()
	if r.acknowledge(); r.acked != 0 {
		t.Fatalf("%d records are acknowledged without the follower that is joining", r.acked)
	}
	for ; r.nowMs <= 1200; r.nowMs += 100 {
		r.fetch(2, r.logEnd)
		r.Tick(r.nowMs)
	}
	r.produce()
	if r.acknowledge(); r.acked != r.logEnd {
		t.Errorf("%d of %d records are acknowledged", r.acked, r.logEnd)
	}
	if r.fetch(1, r.hw); r.proposal != nil {
		t.Error("it rejoins without the record that was acknowledged while it was away")
	}
}

// A follower may join at the high watermark without ever having been caught up with the log end.
func TestAFollowerRejoinsWhileAllFollowersLag(t *testing.T) {
	const lag = 5
	r := newRejoin()
	r.nowMs = 2 * r.cfg.LagTimeMaxMs // follower 1 has been away for long
	r.fetch(2, 0)
	for range lag {
		r.produce()
	}
	for range 2 * lag {
		r.nowMs += 100
		r.produce()
		r.fetch(2, r.logEnd-lag)
		r.fetch(1, r.logEnd-lag)
		r.Tick(r.nowMs)
	}
	if !slices.Contains(r.maximal, 1) {
		t.Error("the follower keeps pace with the ISR, but is not proposed")
	}
}
