package retention

import (
	"context"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// Meter reads the cluster for a plan that changes a retention.
type Meter struct {
	Cluster *cluster.Reader
	// Timeout is that of one request.
	Timeout time.Duration
}

// Preview returns what new values of retention.ms or retention.bytes may cost each group of a topic.
func (m Meter) Preview(ctx context.Context, topic string, settings map[string]string) (cover.Reading[[]staged.Risk], error) {
	surveyor := survey.New(m.Cluster.Client(), survey.Options{Ages: true, Timeout: m.Timeout, Cluster: m.Cluster})
	now, err := evidence.Take(ctx, evidence.Options{Surveyor: surveyor, Topics: []string{topic}, Timeout: m.Timeout, NoMarks: true})
	if err != nil {
		return cover.Reading[[]staged.Risk]{}, err
	}
	p := &staged.Plan{Kind: staged.Retention, Topic: topic, Settings: settings}
	r := &staged.Reading{Before: now, Now: now, NowMs: time.Now().UnixMilli()}
	m.Weigh(ctx, p, r)
	m.FindDependents(ctx, p, r)
	return cover.Lacking(p.Risks(r), now.GapsOfTopic(topic)...), nil
}

// Weigh adds to a reading what the logs would keep, and what waits in quarantine.
func (m Meter) Weigh(ctx context.Context, p *staged.Plan, r *staged.Reading) {
	r.Quarantined, r.QuarantineGaps = m.quarantined(ctx, p, r)
	r.KeptFrom = m.keptFrom(ctx, p, r)
}

// FindDependents adds to a weighed reading what depends on the topic, unless nothing may be deleted at once.
func (m Meter) FindDependents(ctx context.Context, p *staged.Plan, r *staged.Reading) {
	r.Deletable, r.DependentGaps = m.deletable(ctx, p, r)
	if r.Deletable == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 3*m.Timeout)
	defer cancel()
	set, gaps := cover.Seen(dependents.Find(ctx, m.Cluster, p.Topic))
	r.Dependents = set
	r.DependentGaps = slices.Concat(r.DependentGaps, gaps)
}

// deletable counts the offsets that the new retention may let a broker delete at once.
func (m Meter) deletable(ctx context.Context, p *staged.Plan, r *staged.Reading) (n int64, gaps cover.Gaps) {
	limits := p.Limits(r)
	if !limits.Delete() {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	kept := map[int32]int64{}
	if keepMs, byAge := limits.Of("retention.ms"); byAge {
		logs, _ := cover.Seen(m.Cluster.Bounds(ctx, p.Topic)) // each partition has its error below
		young := logs.At(ctx, m.Cluster, max(0, r.NowMs-keepMs))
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
