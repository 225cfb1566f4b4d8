package partition

import (
	"testing"

	"pgregory.net/rapid"
)

const (
	testStallMs = 1000
	testLagMs   = 30_000
	testTickMs  = 250
)

// leaders are partitions of broker 1 with followers 2 and 3, of which 2 is always up to date.
type leaders struct {
	nowMs    int64
	cores    []*Core
	paces    Paces
	removals int
}

func newLeaders(n int) *leaders {
	l := &leaders{nowMs: 1_000_000}
	cfg := Config{
		NodeID: 1, MinISR: 2, Strict: true, StallTimeMaxMs: testStallMs, LagTimeMaxMs: testLagMs, Paces: &l.paces,
		Brokers: func(int32) Broker { return Broker{Known: true} },
	}
	for range n {
		c := New(cfg, 0)
		c.BecomeLeader(l.nowMs, State{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Fsynced: true}, LogEnds{})
		l.cores = append(l.cores, c)
		l.fetch(c, 3)
	}
	return l
}

// settle has the controller accept a proposal.
func (l *leaders) settle(c *Core, fx Effects) {
	if fx.Alter == nil {
		return
	}
	res := AlterResult{Token: fx.Alter.Token, PartitionEpoch: c.partitionEpoch + 1}
	for _, m := range fx.Alter.ISR {
		res.ISR = append(res.ISR, m.ID)
	}
	l.removals += max(0, len(c.committed)-len(res.ISR))
	c.AlterPartitionResult(l.nowMs, res)
}

func (l *leaders) fetch(c *Core, id int32) {
	fx, _ := c.ReplicaFetched(l.nowMs, ReplicaFetch{ReplicaID: id, FetchOffset: c.logEnd, Durable: c.logEnd, LeaderEnd: c.logEnd})
	l.settle(c, fx)
}

// run appends to every partition in every tick. Follower 3 catches up where it does says so.
func (l *leaders) run(forMs int64, does func(tick, partition int) bool) {
	for tick := 1; int64(tick)*testTickMs <= forMs; tick++ {
		l.nowMs += testTickMs
		l.paces.Checking(l.nowMs, testTickMs)
		for i, c := range l.cores {
			c.LocalAppended(l.nowMs, c.logEnd+1)
			c.LocalDurable(l.nowMs, c.logEnd)
			l.fetch(c, 2)
			if does(tick, i) {
				l.fetch(c, 3)
			}
			l.settle(c, c.Tick(l.nowMs))
		}
	}
}

func always(int, int) bool { return true }
func never(int, int) bool  { return false }

func TestFollowerThatMovesOnOtherPartitionsIsNotStalled(t *testing.T) {
	l := newLeaders(20)
	if l.run(60_000, func(tick, i int) bool { return tick%20 == i }); l.removals > 0 {
		t.Errorf("it was removed %d times", l.removals)
	}
}

func TestFollowerThatStandsStillOnOnePartitionLeavesBeforeTheLagLimit(t *testing.T) {
	l := newLeaders(2)
	if l.run(testLagMs/2, func(_, i int) bool { return i == 0 }); l.removals != 1 {
		t.Errorf("it was removed %d times", l.removals)
	}
}

// However long the rounds of a slow follower take, it is removed only until its limit has grown.
// After a calm time, the configured limit holds again.
func TestPropertySlowFollowerDoesNotFlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const partitions, doublings = 2, 5
		ticks := rapid.IntRange(1, testLagMs/testTickMs-2).Draw(t, "ticks in a round")
		l := newLeaders(partitions)
		l.run(10*testLagMs, func(tick, _ int) bool { return tick%ticks == 0 })
		if l.removals > partitions*doublings {
			t.Fatalf("it was removed %d times", l.removals)
		}
		l.run((doublings+1)*forgiveMs, always)
		l.removals = 0
		if l.run(testStallMs+2*testTickMs, never); l.removals != partitions {
			t.Fatalf("when it hangs, it is removed from %d partitions", l.removals)
		}
	})
}

func TestOwnPauseOfALeaderDoesNotCountAgainstAFollower(t *testing.T) {
	l := newLeaders(1)
	l.run(2*testTickMs, never)
	l.nowMs += 5 * testStallMs
	if l.run(testTickMs, never); l.removals > 0 {
		t.Fatal("it was removed when the leader woke")
	}
	if l.run(testStallMs, never); l.removals != 1 {
		t.Errorf("when it goes on standing still, it is removed %d times", l.removals)
	}
}

func TestSlowLeaderIsPatientForAWhile(t *testing.T) {
	l := newLeaders(1)
	l.run(testTickMs, always)
	l.nowMs += testStallMs
	l.run(testTickMs, always)
	if l.run(2*testStallMs, never); l.removals > 0 {
		t.Fatal("it was removed for a pause like the leader's own")
	}
	l.run(forgiveMs, always)
	if l.run(testStallMs+2*testTickMs, never); l.removals != 1 {
		t.Errorf("after a calm time, it is removed %d times", l.removals)
	}
}
