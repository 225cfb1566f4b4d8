package change

import (
	"context"
	"slices"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
)

// findDependents adds to a reading what depends on the topic. That reads every group of the cluster, so it is done
// only for the plan, and for the readings that allow a switch.
func findDependents(ctx context.Context, t Tools, p *staged.Plan, r *staged.Reading) {
	if p.Kind == staged.Retention {
		var unread cover.Gaps
		r.Deletable, unread = deletable(ctx, t, p, r)
		r.DependentGaps = unread
		if r.Deletable == 0 {
			return
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 3*t.Timeout)
	defer cancel()
	set, gaps := dependents.Find(ctx, t.Cluster, p.Topic).Seen()
	r.Dependents = set
	r.DependentGaps = slices.Concat(r.DependentGaps, gaps)
}

// deletable counts the offsets that the new retention may let a broker delete at once.
func deletable(ctx context.Context, t Tools, p *staged.Plan, r *staged.Reading) (n int64, gaps cover.Gaps) {
	limits := p.Limits(r)
	if !limits.Delete() {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	kept := map[int32]int64{}
	if keepMs, byAge := limits.Of("retention.ms"); byAge {
		logs, _ := t.Cluster.Bounds(ctx, p.Topic).Seen() // each partition has its error below
		young := logs.At(ctx, t.Cluster, max(0, r.NowMs-keepMs))
		for _, at := range r.Now.PartitionsOf(p.Topic) {
			first, err := logs.Find(young, p.Topic, at.Partition)
			switch {
			case err != nil:
				gaps = cover.Gaps{cluster.GapOf("the times of the records in "+at.Place().String(), err)}
			case first.Offset >= 0:
				kept[at.Partition] = first.Offset
			default: // no record is that young
				kept[at.Partition], _ = at.HighWatermark.Get()
			}
		}
	}
	for _, at := range r.Now.PartitionsOf(p.Topic) {
		start, _ := at.LogStart.Get()
		n += max(0, max(kept[at.Partition], limits.KeptFrom[at.Partition])-start)
	}
	return n, gaps
}
