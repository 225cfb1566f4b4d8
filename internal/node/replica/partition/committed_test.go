package partition

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// pair is leader 2 and follower 1, with logs that may have parted.
type pair struct {
	leader, follower *Core
	leaderLog, log   epochLog
	proposal         *AlterPartition
	setAside         bool
}

const pairEpoch = 20

func drawEpochs(t *rapid.T, from int32, label string) epochLog {
	epochs := rapid.SliceOfN(rapid.Int32Range(0, 2), 0, 6).Draw(t, label)
	slices.Sort(epochs)
	for i := range epochs {
		epochs[i] = from + 2*epochs[i]
	}
	return epochs
}

// fetch is one round trip.
func (p *pair) fetch(t *rapid.T) {
	at, _ := p.follower.NextFetch(p.log)
	// A leader's epochs have its present one, also while that has no record.
	diverging, code := Divergence(append(slices.Clone(p.leaderLog), pairEpoch), 0, at.Offset, at.LastEpoch)
	if diverging == nil && code == kerrors.None {
		if int(at.Offset) > p.log.shared(p.leaderLog) {
			t.Fatalf("%v acknowledges offset %d of %v", p.log, at.Offset, p.leaderLog)
		}
		fx, _ := p.leader.ReplicaFetched(1, ReplicaFetch{
			ReplicaID: 1, BrokerEpoch: 1, FetchOffset: at.Offset, Durable: at.Durable, LeaderEnd: int64(len(p.leaderLog)), KeepsCommitted: at.KeepsCommitted,
		})
		if fx.Alter != nil {
			p.proposal = fx.Alter
		}
	}
	switch step := p.follower.Fetched(at, FetchAnswer{Code: code, Diverging: diverging}, p.log); step.Action {
	case Truncate:
		if step.Offset < p.follower.HighWatermark() && !step.SetAside {
			t.Fatalf("%v drops committed records from %d on, and sets none aside", p.log, step.Offset)
		}
		p.setAside = p.setAside || step.SetAside
		p.log = p.log[:step.Offset]
		p.follower.Truncated(p.log.ends())
	case AppendRecords:
		p.log = slices.Clone(p.leaderLog)
		p.follower.FollowerAppended(p.log.ends(), p.leader.HighWatermark())
	case Keep:
	default:
		t.Fatalf("%v with %v, the leader has %v", step, p.log, p.leaderLog)
	}
}

// TestPropertyCommittedRecordsOutliveAWrongLeader gives a follower and its leader a common history, and a tail each.
func TestPropertyCommittedRecordsOutliveAWrongLeader(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		common := drawEpochs(t, 0, "common")
		own := slices.Concat(common, drawEpochs(t, 4, "the follower's"))
		p := &pair{log: own, leaderLog: slices.Concat(common, drawEpochs(t, 5, "the leader's"))}
		hw := rapid.IntRange(0, len(own)).Draw(t, "high watermark")
		st := State{
			Leader: 2, LeaderEpoch: pairEpoch, Replicas: []int32{1, 2, 3}, ISR: []int32{2, 3},
			CleanSince: rapid.SampledFrom([]int32{0, 0, 5, pairEpoch}).Draw(t, "clean since"), CleanIsComplete: rapid.IntRange(0, 5).Draw(t, "ELR") > 0,
		}
		cfg := Config{
			NodeID: 1, LagTimeMaxMs: 100, MinISR: rapid.IntRange(1, 3).Draw(t, "min ISR"), Strict: rapid.Bool().Draw(t, "strict"),
			Brokers: func(id int32) Broker { return Broker{Known: true, Epoch: int64(id)} },
		}
		p.follower = New(cfg, int64(hw))
		p.follower.BecomeFollower(st, own.ends())
		cfg.NodeID = 2
		p.leader = New(cfg, 0)
		p.leader.BecomeLeader(1, st, p.leaderLog.ends())
		for range 10 {
			p.fetch(t)
		}

		_, _, keeps := p.follower.KeptRecords()
		lacks := hw > len(common)
		clean := st.CleanIsComplete && hw > 0 && own[hw-1] >= st.CleanSince
		// A longer tail of older epochs looks like a log from which compaction has removed whole epochs.
		_, olderEnd := append(slices.Clone(p.leaderLog), pairEpoch).EndOffsetForEpoch(own.LatestEpoch())
		switch {
		case lacks && clean && olderEnd < int64(hw) && !slices.Equal(p.log, own):
			t.Fatalf("after clean elections, %v with high watermark %d has become %v", own, hw, p.log)
		case keeps && !(lacks && clean):
			t.Fatalf("%v with high watermark %d refuses to follow %v", own, hw, p.leaderLog)
		case !keeps && !slices.Equal(p.log, p.leaderLog):
			t.Fatalf("%v has become %v, and the leader has %v", own, p.log, p.leaderLog)
		case p.setAside && !lacks && st.CleanSince == 0:
			t.Fatalf("%v with high watermark %d sets records aside that were never committed", own, hw)
		}
		yields := p.proposal != nil && p.proposal.Transfer == LacksCommitted
		if want := keeps && len(p.leaderLog) == len(common); yields != want || keeps && !yields && p.proposal != nil {
			t.Fatalf("%v proposes %+v for %v, which keeps its records: %t", p.leaderLog, p.proposal, own, keeps)
		}
		if yields && !slices.Equal(p.proposal.ISR, []ISRMember{{2, 2}, {1, 1}}) {
			t.Fatalf("the proposal %+v does not make the follower the leader", p.proposal)
		}
	})
}

func TestFollowerThatKeepsCommittedRecords(t *testing.T) {
	own := epochLog{0, 0, 0, 0, 0, 0}
	state := State{Leader: 2, LeaderEpoch: 3, CleanIsComplete: true}
	short := FetchAnswer{Diverging: &EpochEnd{Epoch: 0, EndOffset: 2}}
	for name, tc := range map[string]struct {
		answers []FetchAnswer
		want    Step
	}{
		"keeps them":                       {[]FetchAnswer{short, {}}, Step{Action: Keep, Offset: 2}},
		"waits for a leader that deletes":  {[]FetchAnswer{short, {Code: kerrors.OffsetOutOfRange, LogStart: 4}}, Step{Action: BackOff}},
		"gives them up when all are due":   {[]FetchAnswer{short, {Code: kerrors.OffsetOutOfRange, LogStart: 5}}, Step{Action: Truncate, Offset: 2, SetAside: true}},
		"does not begin with the bucket's": {[]FetchAnswer{short, {Code: kerrors.OffsetMovedToTieredStorage}}, Step{Action: BackOff}},
		"cuts a gap of compaction":         {[]FetchAnswer{{Diverging: short.Diverging, OnlyGap: true}}, Step{Action: Truncate, Offset: 2}},
	} {
		c := New(Config{NodeID: 1}, 5)
		c.BecomeFollower(state, own.ends())
		var got Step
		for _, a := range tc.answers {
			at, _ := c.NextFetch(own)
			got = c.Fetched(at, a, own)
		}
		if got != tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
		c.BecomeFollower(State{Leader: 3, LeaderEpoch: 4, CleanIsComplete: true}, own.ends())
		if at, _ := c.NextFetch(own); at.Offset != 6 || at.KeepsCommitted {
			t.Errorf("%s: it asks the next leader %+v", name, at)
		}
	}
}

// The leader goes on acknowledging with acks=1 until its successor is elected.
func TestLeaderThatHasYieldedSetsItsTailAside(t *testing.T) {
	own := epochLog{0, 0, 3}
	c := New(Config{NodeID: 1, MinISR: 2, Brokers: func(id int32) Broker { return Broker{Known: true, Epoch: int64(id)} }}, 2)
	c.BecomeLeader(1, State{Leader: 1, LeaderEpoch: 3, Replicas: []int32{1, 2}, ISR: []int32{1}}, own[:2].ends())
	c.LocalAppended(1, 3)
	fx, _ := c.ReplicaFetched(1, ReplicaFetch{ReplicaID: 2, BrokerEpoch: 2, FetchOffset: 2, Durable: 2, LeaderEnd: 3, KeepsCommitted: true})
	if fx.Alter == nil || fx.Alter.Transfer != LacksCommitted || c.HighWatermark() != 2 {
		t.Fatalf("it proposes %+v with the high watermark at %d", fx.Alter, c.HighWatermark())
	}
	c.BecomeFollower(State{Leader: 2, LeaderEpoch: 4, PartitionEpoch: 1, CleanIsComplete: true}, own.ends())
	at, _ := c.NextFetch(own)
	want := Step{Action: Truncate, Offset: 2, SetAside: true}
	if got := c.Fetched(at, FetchAnswer{Diverging: &EpochEnd{Epoch: 0, EndOffset: 9}}, own); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
