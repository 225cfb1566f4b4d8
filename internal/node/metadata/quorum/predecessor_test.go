package quorum

import (
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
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

func TestObserverKeepsAwayFromASilentVoter(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		c.addObserver()
		c.crash(4, 0)
		opts := c.options(4)
		opts.BootstrapServers = []types.Endpoint{{Host: "silent", Port: 1}, {Host: "next", Port: 1}}
		silent, next := Voter{Endpoints: opts.BootstrapServers[:1]}, Voter{Endpoints: opts.BootstrapServers[1:]}
		n, o := c.openWith(opts), voterRotation{}
		asksSilent := func(from Voter) bool {
			for i := 0; i < 20 && from.Address() != silent.Address(); i++ {
				from = o.afterFailure(n, from, FetchResult{LeaderID: -1}, 0, false)
			}
			return from.Address() == silent.Address()
		}
		if asksSilent(o.afterFailure(n, silent, FetchResult{}, slowFailure, false)) {
			t.Error("it asks the silent one again while the others elect")
		}
		if v := o.afterFailure(n, next, FetchResult{LeaderEpoch: 2, LeaderEndpoints: next.Endpoints}, 0, true); v.Address() != next.Address() {
			t.Errorf("it leaves the new leader for %q", v.Address())
		}
		if time.Sleep(slowFailure); !asksSilent(next) {
			t.Error("it never asks the silent one again")
		}
	})
}
