package staged

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Balance spreads replicas and leaders over the brokers.
const Balance Kind = "balance"

func balanceRules() Rules {
	return Rules{
		Kind:      Balance,
		Summary:   "replicas and leaders spread evenly over the brokers",
		Subject:   OfCluster,
		Flags:     moveFlags("sample"),
		PlanNeeds: NeedRates,
		steps: []step{
			{name: Check, move: (*Plan).toMove},
			{name: Move, move: afterMoves((*Plan).balanced)},
			{name: Leaders, move: (*Plan).preferred},
		},
		undo: undoMoves,
		moves: &moveRules{
			goal:     func(*Plan, *Survey) balance.Goal { return balance.Goal{Even: true, Leaders: true} },
			optional: true,
		},
		purpose: "spread replicas and leaders evenly",
		title:   says("balance of the cluster"),
	}
}

// balanced ends the moves, and names those that were left out.
func (p *Plan) balanced(s *State, r *Survey) Order {
	left := slices.DeleteFunc(slices.Clone(p.Placement.Moves), func(m balance.Move) bool {
		at := r.Layout.Partition(PlaceOf(m))
		return at == nil || slices.Equal(at.Replicas, m.To)
	})
	if len(left) == 0 {
		return order(Holds, "%s", s.tally())
	}
	return order(Holds, "%s; %s left out, first that of %v, because the cluster has changed: plan again",
		s.tally(), words.Of(len(left), "move"), PlaceOf(left[0]))
}
