package replica

import (
	"math"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestKIP392_LeaderNamesAFollowerInTheConsumersRack(t *testing.T) {
	for name, tc := range map[string]struct {
		selector, rack, listener string
		inSync                   bool
		offset, silentMs         int64
		want                     int32
	}{
		"the follower's rack":      {rackAwareSelector, "b", "BROKERS", true, 1, 0, 2},
		"the leader's rack":        {rackAwareSelector, "a", "BROKERS", true, 1, 0, noReplica},
		"another rack":             {rackAwareSelector, "c", "BROKERS", true, 1, 0, noReplica},
		"no rack":                  {rackAwareSelector, "", "BROKERS", true, 1, 0, noReplica},
		"no selector":              {"", "b", "BROKERS", true, 1, 0, noReplica},
		"out of sync":              {rackAwareSelector, "b", "BROKERS", false, 1, 0, noReplica},
		"it lacks the offset":      {rackAwareSelector, "b", "BROKERS", true, 3, 0, noReplica},
		"it lacks the listener":    {rackAwareSelector, "b", "OUTSIDE", true, 1, 0, noReplica},
		"it has stopped following": {rackAwareSelector, "b", "BROKERS", true, 1, 31_000, noReplica},
	} {
		t.Run(name, func(t *testing.T) {
			r := newLeaderRig(t, func(r *rig) { r.opts.Config.Selector = tc.selector })
			r.apply(sharedPartition(0, self, tc.inSync, false))
			r.write(3)
			r.fetchAll(followerFetch(0, fetchPart(first, 2)))[0].Records.Release()
			r.now.Add(tc.silentMs)
			in := consumerFetch(0, fetchPart(first, tc.offset))
			if in.RackID, in.Listener = tc.rack, tc.listener; tc.want != noReplica {
				in.MaxWaitMs = 600_000 // the answer comes at once
			}
			res := r.fetchAll(in)[0]
			if got := r.values(&res); res.PreferredReadReplica != tc.want || tc.want != noReplica && len(got) > 0 || res.ErrorCode != 0 {
				t.Errorf("sent to %d with %d records and %v", res.PreferredReadReplica, len(got), res.Code())
			}
		})
	}
}

func TestKIP1166_LeaderTellsANewHighWatermarkAtOnce(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	r.apply(sharedPartition(0, self, true, false))
	r.write(1)
	p := fetchPart(first, 1) // this fetch commits the record
	p.AwaitsHighWatermark = true
	if res := r.fetchAll(followerFetch(600_000, p))[0]; res.HighWatermark != 1 {
		t.Errorf("high watermark %d", res.HighWatermark)
	}
	p.HighWatermark = 1
	if r.m.Fetch(followerFetch(600_000, p), func([]FetchResult) {}) == nil {
		t.Error("the follower knows it, and would spin")
	}
}

func TestKIP1166_OnlyAFollowerWithConsumersAsksForIt(t *testing.T) {
	l, _ := movingFollower(t)
	l.addPartition(0, 2)
	f := l.next()
	if got := f.Topics[0].Partitions[0].HighWatermark; got != math.MaxInt64 {
		t.Errorf("without consumers it sends %d", got)
	}
	l.fetchAll(consumerFetch(0, fetchPart(first, 0)))
	uncommitted := l.records(0)
	uncommitted.HighWatermark = 0
	f.answer(uncommitted)
	if got := l.next().Topics[0].Partitions[0].HighWatermark; got != 0 {
		t.Errorf("with a consumer it sends %d", got)
	}
}

// The leader answers nothing in this test, as if replication were cut.
func TestKIP392_FollowerThatFallsBehindSendsConsumersBack(t *testing.T) {
	l, now := movingFollower(t)
	l.addPartition(0, 2)
	code := func(replicaID int32) kerrors.Code {
		in := consumerFetch(0, fetchPart(first, 0))
		in.ReplicaID = replicaID
		return l.fetchAll(in)[0].Code()
	}
	waiting := make(chan kerrors.Code, 1)
	l.m.Fetch(consumerFetch(600_000, fetchPart(first, 0)), func(res []FetchResult) { waiting <- res[0].Code() })
	if got := code(consumerReplica); got != kerrors.None {
		t.Fatalf("in sync: %v", got)
	}
	now.Add(l.opts.Config.LagTimeMaxMs + 1)
	if got := code(consumerReplica); got != kerrors.NotLeaderOrFollower {
		t.Errorf("without news from anybody: %v", got)
	}
	now.Store(steadyStartMs)
	left := recordschema.NewPartitionChange()
	left.TopicID, left.ISR = topicID(1), []int32{2}
	l.apply(left)
	if woken, later, tool := <-waiting, code(consumerReplica), code(debuggingReplica); woken != kerrors.NotLeaderOrFollower || later != woken || tool != kerrors.None {
		t.Errorf("out of the ISR, a waiting consumer gets %v, a new one %v, and a tool %v", woken, later, tool)
	}
}
