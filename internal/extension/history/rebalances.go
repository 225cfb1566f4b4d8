package history

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
)

// OfRebalance returns the event of a rebalance. Each note of one rebalance has the same key.
func OfRebalance(group string, r groupreport.Rebalance) Event {
	key := fmt.Sprintf("%d/%d/%08x", r.StartMs, r.Serial, crc32.ChecksumIEEE([]byte(group)))
	return Event{AtMs: r.StartMs, Kind: Rebalanced, Key: key, Group: group, TookMs: r.TookMs, Rebalance: &r}
}

// RebalancesOf returns the query whose answer AddRebalances takes.
func RebalancesOf(group string) *Query {
	return &Query{Group: group, Events: true, Kinds: []Kind{Rebalanced, GroupDeleted}}
}

// AddRebalances completes the report of a coordinator, which has at most the running rebalance. The answer must be from
// the same node, and not older than the report.
func (a *Answer) AddRebalances(group string, h *groupreport.History) {
	var past []Event
	running := ""
	if len(h.Rebalances) > 0 {
		running = OfRebalance(group, h.Rebalances[0]).Key
	}
	for _, e := range a.Events {
		if running != "" && e.Key == running {
			break
		}
		switch n := len(past); {
		case e.Group != group:
		case e.Kind == GroupDeleted:
			past = nil
		case e.Rebalance == nil:
		case n > 0 && past[n-1].Key == e.Key:
			past[n-1] = e
		default:
			past = append(past, e)
		}
	}
	for _, e := range slices.Backward(past) {
		if len(h.Rebalances) == groupreport.MaxRebalances {
			h.SinceMs = max(h.SinceMs, e.AtMs)
			break
		}
		r := *e.Rebalance
		r.Running = false // its coordinator has left before its end
		h.Rebalances = append(h.Rebalances, r)
	}
	for _, gap := range a.Gaps {
		h.SinceMs = max(h.SinceMs, min(gap.ToMs, h.NowMs))
	}
}
