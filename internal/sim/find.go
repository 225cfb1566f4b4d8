package sim

import (
	"context"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/promise"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// The CPU time in which the simulator should find a broken rule, and a historic fault.
const (
	RuleBudget     = 2 * time.Minute
	HistoricBudget = 10 * time.Minute
)

// Finding is the result of the search for one sabotage.
type Finding struct {
	// Outcome is the run that has broken a promise because of the sabotage, or zero.
	Outcome Outcome
	// Totals has all runs up to that one.
	Totals Totals
	// Unrelated are runs that fail without the sabotage too. Each shows a fault of the product or of the simulator.
	Unrelated []Outcome
}

// Find plays seeds with the sabotage of first until one breaks a wanted promise because of it, or until they have used
// cpuLimit.
func (p Player) Find(ctx context.Context, first run.Spec, wanted []promise.Promise, jobs int, cpuLimit time.Duration) (Finding, error) {
	var finding Finding
	var controlErr error
	err := p.Search(ctx, first, jobs, func(o Outcome) bool {
		finding.Totals.Add(o)
		switch {
		case !o.Failed():
		case !o.ReachedSabotage:
			finding.Unrelated = append(finding.Unrelated, o)
		case o.breaks(wanted) || !o.breaks(promise.All):
			controlErr = p.blame(ctx, o, &finding)
		}
		return controlErr == nil && !finding.Outcome.Failed() && finding.Totals.CPU < cpuLimit
	})
	if controlErr != nil {
		return finding, controlErr
	}
	return finding, err
}

// blame plays a failed run again without its sabotage, and enters it in the finding. A run that has crashed, or that the
// simulator has given up, shows no check at work, and so finds nothing.
func (p Player) blame(ctx context.Context, failed Outcome, finding *Finding) error {
	sound := failed.Spec
	sound.Sabotage = ""
	control, err := p.Play(ctx, sound, nil, UsualGC)
	if err != nil {
		return err
	}
	switch {
	case control.Failed():
		finding.Unrelated = append(finding.Unrelated, control)
	case failed.breaks(promise.All):
		finding.Outcome = failed
	}
	return nil
}

func (o Outcome) breaks(promises []promise.Promise) bool {
	return slices.ContainsFunc(promises, func(p promise.Promise) bool { return p.Says == o.Violated })
}
