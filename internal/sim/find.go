package sim

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// The CPU time in which the simulator should find a broken rule, and a historic fault.
const (
	RuleBudget     = 2 * time.Minute
	HistoricBudget = 10 * time.Minute
)

// Find plays seeds with the sabotage of first until one fails, or until they have used cpuLimit. It returns that
// failure, or a zero Outcome, and the CPU time. A seed that also fails without the sabotage does not count.
func (p Player) Find(ctx context.Context, first run.Spec, jobs int, cpuLimit time.Duration) (found Outcome, cpu time.Duration, err error) {
	searchErr := p.Search(ctx, first, jobs, func(o Outcome) bool {
		cpu += o.CPU
		if o.Failed() {
			sound := o.Spec
			sound.Sabotage = ""
			var control Outcome
			if control, err = p.Play(ctx, sound, nil, UsualGC); err == nil && !control.Failed() {
				found = o
			}
		}
		return err == nil && !found.Failed() && cpu < cpuLimit
	})
	if err == nil {
		err = searchErr
	}
	return found, cpu, err
}
