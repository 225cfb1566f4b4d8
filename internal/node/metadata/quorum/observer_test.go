package quorum

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// A voter with a hanging disk begins a term, shows it to an observer, and forgets it in a crash.
func TestObserverIgnoresAnEpochThatWasNeverWritten(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		c.addObserver()
		c.roles()
		leader := c.awaitLeader()
		epoch := leader.Status().LeaderEpoch
		leader.mu.Lock()
		next, _ := leader.successorLocked()
		leader.mu.Unlock()
		c.fsyncTime[next.NodeID].Store(hangs)
		go func() { _ = leader.HandOver(t.Context()) }() // it fails, and the leader stays
		c.steps(2)
		c.setCut(4, true) // together, so the observer reaches only that voter
		c.setCut(next.NodeID, true)
		c.steps(3)
		candidate, _ := c.node(next.NodeID)
		observer, _ := c.node(4)
		if shown, taken := candidate.Status().LeaderEpoch, observer.Status().LeaderEpoch; shown <= epoch || taken != epoch {
			t.Errorf("the leader is in epoch %d, the candidate in %d, and the observer in %d", epoch, shown, taken)
		}
		c.setCut(4, false)
		c.crash(next.NodeID, 0)
		c.open(next.NodeID)
		c.agree()
	})
}

func TestObserverLeavesAnEpochThatTheLeaderDoesNotKnow(t *testing.T) {
	withTrio(t, 1, func(_ *testing.T, c *trio) {
		c.addObserver()
		c.roles()
		c.setCut(4, true)
		c.step()
		observer, _ := c.node(4)
		observer.mu.Lock()
		observer.epoch += 5
		observer.mu.Unlock()
		c.setCut(4, false)
		c.agree()
	})
}

// All voters get empty disks while a broker is down. Whether their new log is shorter than the broker's or longer, or in
// an older epoch, the broker keeps its own and says why.
func TestObserverKeepsItsLogFromANewHistory(t *testing.T) {
	for _, tc := range []struct{ handOvers, records int }{{0, 0}, {0, 20}, {3, 0}} {
		withTrio(t, 1, func(t *testing.T, c *trio) {
			c.addObserver()
			for range tc.handOvers {
				id := c.awaitLeader().opts.NodeID
				c.crash(id, 0)
				c.awaitLeader()
				c.open(id)
			}
			c.roles()
			c.agree()
			observer, _ := c.node(4)
			end := observer.Status().LogEndOffset
			for id := int32(4); id > 0; id-- {
				c.crash(id, 100)
			}
			for id := int32(1); id <= 3; id++ {
				c.newDisk(id)
				c.open(id)
			}
			c.awaitLeader()
			for i := range tc.records {
				c.propose(fmt.Sprint("new", i))
			}
			observer = c.openWith(c.options(4))
			c.steps(3 * electionTicks)
			st := observer.Status()
			c.net.mu.Lock()
			c.net.nodes[4] = nil
			c.net.mu.Unlock()
			_ = observer.Close() // it returns the failure
			if why := errors.Join(st.Failed, st.Doubt); st.LogEndOffset != end || why == nil || !strings.Contains(why.Error(), "empty disks") {
				t.Errorf("%+v: its log ended at offset %d and ends at %d: %v", tc, end, st.LogEndOffset, why)
			}
		})
	}
}
