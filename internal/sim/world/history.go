package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// probeHistories asks one broker after the other what it remembers.
func probeHistories(ps *probes) {
	c := ps.newCaller("historian", nil)
	q := history.Query{Events: true, Kinds: []history.Kind{history.Started, history.Crashed, history.Fenced}}
	if ps.security == nil { // otherwise ACLs come and go
		q.Kinds = append(q.Kinds, history.LeadersChanged, history.UncleanElection, history.Lost)
	}
	last := map[int32]history.Answer{}
	for turn := 0; !ps.isOver; turn++ {
		time.Sleep(time.Second + ps.UpTo(2*time.Second))
		n := ps.nodes[turn%len(ps.nodes)]
		if !n.isBroker || !n.isServing {
			continue
		}
		response, err := c.askNode(n, q.Request(), "with the history")
		if err != nil {
			continue
		}
		answer, err := history.In(response.(*kmsg.DescribeClusterResponse))
		if err != nil || answer.Restricted {
			continue
		}
		ps.count("histories of nodes")
		if err := checkHistory(last[n.id], answer); err != nil {
			ps.fail(promise.NodeRemembers, "node %d: %v", n.id, err)
		}
		last[n.id] = answer
	}
}

// checkHistory judges an answer by the one before it. A crash or a slip between two runs may cost any event.
func checkHistory(before, now history.Answer) error {
	if len(now.Gaps) > 0 {
		return nil
	}
	want := []history.Event{{Kind: history.Started, AtMs: now.StartedMs}}
	if before.StartedMs == now.StartedMs {
		want = append(want, before.Events...)
	}
	for _, w := range want {
		if !slices.ContainsFunc(now.Events, func(e history.Event) bool { return e.Kind == w.Kind && e.AtMs == w.AtMs && e.Key == w.Key }) {
			return fmt.Errorf("its history lacks the event %s of %d, and names no gap", w.Kind, w.AtMs)
		}
	}
	return nil
}
