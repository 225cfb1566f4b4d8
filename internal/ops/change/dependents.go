package change

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
)

// findDependents adds to a reading what depends on the topic. That reads every group of the cluster, so it is done
// only for the plan, and for the readings that allow a switch.
func findDependents(ctx context.Context, t Tools, p *staged.Plan, r *staged.Reading) {
	if p.Kind == staged.Retention {
		t.meter().FindDependents(ctx, p, r)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*t.Timeout)
	defer cancel()
	r.Dependents, r.DependentGaps = dependents.Find(ctx, t.Cluster, p.Topic).Seen()
}
