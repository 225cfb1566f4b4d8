package quorum

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

const hangs = int64(time.Hour)

// TestIsolatedLeaderStepsDown (CheckQuorum): a leader that hears no majority must not go on
// telling brokers that it is the controller. It disturbs nobody when it comes back (PreVote).
func TestIsolatedLeaderStepsDown(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		old := c.awaitLeader()
		c.setCut(old.opts.NodeID, true)
		c.steps(5 * electionTicks)
		if old.Status().IsLeader {
			t.Fatal("a leader without a majority still leads")
		}
		epoch := c.awaitLeader().Status().LeaderEpoch
		c.setCut(old.opts.NodeID, false)
		c.staysIn(epoch)
	})
}

// TestN4_TwoVotersDoNotSeeEachOther: the third one sees both, and stays with its leader.
func TestN4_TwoVotersDoNotSeeEachOther(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		st := c.awaitLeader().Status()
		c.net.mu.Lock()
		c.net.apart = [2]int32{st.LeaderID, st.LeaderID%3 + 1}
		c.net.mu.Unlock()
		c.steps(10 * electionTicks)
		c.propose("a")
		c.staysIn(st.LeaderEpoch)
	})
}

func (c *trio) staysIn(epoch int32) {
	c.t.Helper()
	c.steps(3 * electionTicks)
	if now := c.awaitLeader().Status().LeaderEpoch; now != epoch {
		c.t.Errorf("there was an election: epoch %d became %d", epoch, now)
	}
}

// TestOneVotePerTerm cuts the power of a voter while it writes its vote, or just after. Then
// another candidate asks in the same term.
func TestOneVotePerTerm(t *testing.T) {
	for _, fsyncTime := range []int64{hangs, 0} {
		withTrio(t, 1, func(t *testing.T, c *trio) {
			ask := func(candidate int) {
				n, _ := c.node(1)
				err := n.Step(t.Context(), &raftpb.Message{Type: raftpb.MsgVote.Enum(), To: &n.id, From: new(trioVoters()[candidate-1].raftID()), Term: new(uint64(5))})
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			c.fsyncTime[1].Store(fsyncTime)
			ask(2)
			c.crash(1, 0)
			c.open(1)
			ask(3)
			if votes := slices.DeleteFunc(c.net.held, func(h heldMessage) bool { return h.m.GetReject() }); len(votes) != 1 {
				t.Errorf("the voter gave %d votes in one term", len(votes))
			}
		})
	}
}

// TestSlowDisks: every fsync takes longer than the election timeout. The voters still elect a
// leader, and keep it.
func TestSlowDisks(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		for id := range c.fsyncTime {
			c.fsyncTime[id].Store(int64(15 * tickTime))
		}
		epoch := c.awaitLeader().Status().LeaderEpoch
		for i := range 10 {
			c.propose(name(i))
		}
		c.staysIn(epoch)
	})
}

func TestLeaderWithAHangingDiskHandsOver(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		old := c.awaitLeader().opts.NodeID
		c.fsyncTime[old].Store(hangs)
		c.propose("a")
		if c.has(old, "a") {
			t.Error("a listener has a batch that is not on its disk")
		}
		c.fsyncTime[old].Store(0)
		c.until("the old leader follows", func() bool { return c.has(old, "a") })
	})
}

// TestHandOver needs no tick, and passes over a voter that is down.
func TestHandOver(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		old := c.awaitLeader()
		c.crash(old.opts.NodeID%3+1, 0)
		c.steps(2)
		done := make(chan error, 1)
		go func() { done <- old.HandOver(t.Context()) }()
		c.settle()
		if now := c.leader(); now == nil || now == old || <-done != nil {
			t.Error("nobody took over")
		}
	})
}

// TestVoterGone: the news that the leader is gone saves the election timeout, also if the voter
// whose turn comes first cannot win. False news changes nothing.
func TestVoterGone(t *testing.T) {
	for behind := range int32(2) {
		withTrio(t, 1, func(t *testing.T, c *trio) {
			st := c.awaitLeader().Status()
			a, _ := c.node((st.LeaderID+behind)%3 + 1)
			b, _ := c.node(6 - st.LeaderID - a.opts.NodeID)
			a.VoterGone(t.Context(), st.LeaderID)
			c.staysIn(st.LeaderEpoch)

			c.setCut(a.opts.NodeID, true)
			c.propose("a")
			c.crash(st.LeaderID, 0)
			c.setCut(a.opts.NodeID, false)
			a.VoterGone(t.Context(), st.LeaderID)
			b.VoterGone(t.Context(), st.LeaderID)
			c.steps(turnTicks + 1)
			if c.leader() != b {
				t.Error("the voter with the longer log does not lead yet")
			}
		})
	}
}
