package mirror

import (
	"context"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// followRestoredSource ties mirrors to the cluster that their source was restored as. Only a restore gives a topic of
// another cluster the same id. The leaders then compare the logs, and hold as AHEAD or DIVERGED if records were lost.
//
// The brokers' client file must lead to that cluster too. Otherwise this command may only be looking at a rehearsal.
func (c *round) followRestoredSource(ctx context.Context, mirrors []Topic) {
	seesIt := func(p Partition) bool {
		r := p.Report
		return r != nil && r.Hold == mirroring.OtherTopic && strings.Contains(r.Detail, "cluster "+c.source.ID)
	}
	for _, t := range mirrors {
		source := c.source.Topic(t.Name)
		isRestored := source != nil && source.ID == t.Mirror.ID.TopicID && c.source.ID != t.Mirror.ID.ClusterID
		if !isRestored || !t.Mirror.State.Copies() || slices.ContainsFunc(t.Partitions, func(p Partition) bool { return !seesIt(p) }) {
			continue
		}
		change := cluster.Change{Set: values{mirroring.SourceIDSetting: sourceID(&c.source, source).String()}}
		if !c.failed(c.Here.Alter(ctx, cluster.OfTopic(t.Name), change, false)) {
			c.Done = append(c.Done, t.Name+": its source was restored as cluster "+c.source.ID+". Mirroring resumes if the logs match")
		}
	}
}
