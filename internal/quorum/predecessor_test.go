package quorum

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/types"
)

func TestNewLeaderKnowsHowLongItsPredecessorIsSilent(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		old, _, _ := c.roles()
		c.setCut(old, true)
		steps := int64(0)
		c.until("another leader", func() bool { steps++; return c.leader() != nil && c.leader().opts.NodeID != old })
		next := c.leader()
		tickMs := next.opts.Config.ElectionTimeoutMs / electionTicks
		if id, ms := next.SilentPredecessor(); id != old || ms < electionTicks*tickMs || ms > (steps+1)*tickMs {
			t.Errorf("%d ticks after node %d was cut off, node %d has been silent for %d ms", steps, old, id, ms)
		}
		c.setCut(old, false)
		c.steps(3)
		if id, ms := next.SilentPredecessor(); ms != 0 {
			t.Errorf("after its return, node %d has been silent for %d ms", id, ms)
		}
	})
}

func TestObserverDoesNotAskASilentVoterTwiceInARow(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		c.addObserver()
		c.crash(4, 0)
		opts := c.options(4)
		opts.BootstrapServers = []types.Endpoint{{Host: "silent", Port: 1}, {Host: "silent", Port: 1}}
		o, failed := observer{Node: c.openWith(opts)}, Voter{NodeID: 1, Endpoints: opts.BootstrapServers}
		for range 20 {
			if v := o.nextVoter(failed); v.Address() == failed.Address() {
				t.Fatalf("it asks %s again", v.Address())
			}
		}
	})
}
