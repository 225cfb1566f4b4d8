package staged

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// CanGrow returns an error if more partitions would break something that depends on the topic. Otherwise it returns
// what would have to be seen to be sure of that.
func (p *Plan) CanGrow(r *Reading) (cover.Gaps, error) {
	if broken := dependents.Broken(r.Dependents.OfGrowth()); len(broken) > 0 {
		return nil, errors.New(strings.Join(broken, "; ") + ". Move to a new topic with dual-publish instead")
	}
	gaps := slices.Clone(p.unseenDependents(r))
	for _, app := range r.Dependents.Applications { // to name the groups says nothing about their state
		gaps = append(gaps, app.Unseen...)
	}
	return gaps, nil
}

// unseenDependents returns the gaps among the dependents that hold a change up. Whoever names the groups answers for
// there being no others, and may have no right to look.
func (p *Plan) unseenDependents(r *Reading) cover.Gaps {
	if len(p.Groups) > 0 {
		return nil
	}
	return r.DependentGaps
}

// growable is the last look before partitions are added.
func (p *Plan) growable(s *State, r *Reading) Decision {
	gaps, err := p.CanGrow(r)
	if err != nil {
		return is(Halt, "%v", err)
	}
	d := p.drained(s, r)
	d.Gaps = append(d.Gaps, gaps...)
	return d
}

// dependentsAtRisk returns what a shorter retention may cost those that no commit protects.
func (p *Plan) dependentsAtRisk(r *Reading) (risks []Risk, gaps cover.Gaps) {
	gaps = slices.DeleteFunc(slices.Clone(p.unseenDependents(r)), func(g cover.Gap) bool {
		return slices.Contains(r.Dependents.UnlistedTopics, g) // other topics lose nothing
	})
	if r.Deletable == 0 {
		return nil, gaps
	}
	for _, app := range r.Dependents.Applications {
		if app.Role == dependents.Changelog {
			risks = append(risks, Risk{Group: app.Group, AtMost: r.Deletable, State: true})
		}
	}
	if len(p.Groups) > 0 || r.Deletable <= p.Loss {
		return risks, gaps
	}
	for _, queue := range r.Dependents.UnplacedQueues {
		gaps = append(gaps, cover.Gap{
			Cause: cover.Unused, What: "whether queue " + queue + " will read " + p.Topic,
			Why: fmt.Sprintf("it has no workers and no start in any topic, as after its topic was created again, and at most %s may be "+
				"deleted at once. Give it a start with \"tidemark queue reset\", or delete it", words.Of(r.Deletable, "record")),
		})
	}
	return risks, gaps
}
