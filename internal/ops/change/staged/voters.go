package staged

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Voters is what the removal of a node does to the metadata quorum.
type Voters struct {
	Before []int32 `json:"before"`
	After  []int32 `json:"after"`
}

// survived returns how many voters may fail while the others are a majority.
func survived(voters []int32) int { return (len(voters) - 1) / 2 }

// String says it for people.
func (v *Voters) String() string {
	if len(v.Before) == len(v.After) {
		return fmt.Sprintf("the voters stay %v", v.Before)
	}
	return fmt.Sprintf("voters: %v -> %v; failures that they survive: %d -> %d", v.Before, v.After, survived(v.Before), survived(v.After))
}

func (r *Survey) votersWithout(node int32) *Voters {
	before := slices.Sorted(slices.Values(r.Quorum.Voters))
	return &Voters{Before: before, After: cluster.Without(before, []int32{node})}
}

// PlanVoters notes the voters in a new plan to remove a node. The error tells why the change must not be made.
func (p *Plan) PlanVoters(r *Survey) error {
	if p.Kind != RemoveNode || r.Quorum == nil {
		return nil
	}
	p.Placement.Voters = r.votersWithout(p.Placement.Node)
	return p.weakensQuorum(r)
}

// weakensQuorum returns an error if the quorum would survive fewer failures, and the plan does not allow that. A
// voter that has stopped following is one failure already, so nothing is lost with it. A plan that an earlier
// release has made names no voters, and goes on as it was approved.
func (p *Plan) weakensQuorum(r *Survey) error {
	pl := p.Placement
	if pl.Voters == nil || pl.FewerVoters {
		return nil
	}
	v := r.votersWithout(pl.Node)
	failed := slices.ContainsFunc(r.Quorum.Behind(r.NowMs), func(b cluster.Behind) bool { return b.Voter == pl.Node })
	if failed || survived(v.After) == survived(v.Before) {
		return nil
	}
	return fmt.Errorf("the voters %v survive %s, and without node %d they survive %d: add a controller first (docs/voters.md), "+
		"or plan with --fewer-voters", v.Before, words.Of(survived(v.Before), "failure"), pl.Node, survived(v.After))
}
