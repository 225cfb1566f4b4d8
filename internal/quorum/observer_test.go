package quorum

import "testing"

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
