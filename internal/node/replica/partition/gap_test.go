package partition

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestFollowerWithAGapFetchesOnlyIfItIsMendedInSyncOrEqualToItsLeader(t *testing.T) {
	own := epochLog{0, 0, 1, 1, 1, 1}
	ends := own.ends()
	ends.HasGap = true
	follows := State{Leader: 2, LeaderEpoch: 3, Replicas: []int32{1, 2}, ISR: []int32{2}, CleanIsComplete: true}
	for name, tc := range map[string]struct {
		then    func(*Core)
		fetches bool
	}{
		"with its gap":              {func(*Core) {}, false},
		"mended":                    {func(c *Core) { c.LogMended(own.ends()) }, true},
		"the leader lacks the same": {func(c *Core) { c.GapIsShared(3) }, true},
		"an earlier leader did":     {func(c *Core) { c.GapIsShared(2) }, false},
		"in the ISR": {func(c *Core) {
			inSync := follows
			inSync.ISR = []int32{1, 2}
			c.BecomeFollower(inSync, ends)
		}, true},
		"the leader lacks committed records": {func(c *Core) {
			c.Fetched(c.Position(own), FetchAnswer{Diverging: &EpochEnd{Epoch: 1, EndOffset: 4}}, own)
		}, true},
	} {
		c := New(Config{NodeID: 1}, 6)
		c.BecomeFollower(follows, ends)
		tc.then(c)
		if _, fetches := c.NextFetch(own); fetches != tc.fetches {
			t.Errorf("%s: it fetches: %t", name, fetches)
		}
	}
}

func TestLeaderAsksAllOthersForItsGapAndAFollowerOnlyItsLeader(t *testing.T) {
	ends := epochLog{0, 0}.ends()
	c := New(Config{NodeID: 1}, 0)
	c.BecomeLeader(1, State{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{3, 1}}, ends)
	if got, ok := c.GapSources(); !ok || !slices.Equal(got, []int32{3, 2}) {
		t.Errorf("the leader asks %v", got)
	}
	c.BecomeFollower(State{Leader: 2, LeaderEpoch: 1, Replicas: []int32{1, 2, 3}}, ends)
	if got, ok := c.GapSources(); !ok || !slices.Equal(got, []int32{2}) {
		t.Errorf("the follower asks %v", got)
	}
	c.BecomeFollower(State{Leader: NoLeader, LeaderEpoch: 2, Replicas: []int32{1, 2, 3}}, ends)
	if got, ok := c.GapSources(); ok {
		t.Errorf("without a leader it asks %v", got)
	}
}

func TestFollowerWithNothingButAGapBeyondItsLeaderStartsAgain(t *testing.T) {
	c := New(Config{NodeID: 1}, 0)
	c.BecomeFollower(State{Leader: 2, LeaderEpoch: 3}, LogEnds{End: 9, Durable: 9, HasGap: true, HasOnlyGap: true})
	got := c.Fetched(c.Position(epochLog{}), FetchAnswer{Code: kerrors.OffsetOutOfRange, LogStart: 2}, epochLog{})
	if got != (Step{Action: Restart, Offset: 2}) {
		t.Errorf("it does %+v", got)
	}
}

func TestLeaderThatCannotMendHandsOverOnlyToEnoughWholeReplicas(t *testing.T) {
	for name, tc := range map[string]struct {
		minISR    int
		epoch     int32
		whole     []int32
		handsOver bool
	}{
		"both followers are whole":     {2, 3, []int32{2, 3}, true},
		"the successor may have a gap": {2, 3, []int32{3}, false},
		"all have gaps":                {2, 3, nil, false},
		"writes would stop":            {3, 3, []int32{2, 3}, false},
		"in an earlier epoch":          {2, 2, []int32{2, 3}, false},
	} {
		all := []int32{1, 2, 3}
		c := New(Config{NodeID: 1, MinISR: tc.minISR, LagTimeMaxMs: 30_000, Brokers: func(int32) Broker { return Broker{Known: true} }}, 0)
		c.BecomeLeader(0, State{Leader: 1, LeaderEpoch: 3, Replicas: all, ISR: all}, LogEnds{End: 6, HasGap: true})
		alter := c.CannotMend(1, tc.epoch, tc.whole).Alter
		if handsOver := alter != nil && alter.Transfer == NoRoomToRepair; handsOver != tc.handsOver {
			t.Errorf("%s: it hands over: %t", name, handsOver)
		}
		c.AlterPartitionResult(2, AlterResult{Token: 1, Code: kerrors.OperationNotAttempted})
		if c.CannotMend(3, tc.epoch, tc.whole).Alter != nil {
			t.Errorf("%s: it asks again at once", name)
		}
	}
}
