package reconcile

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/letter"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/source"
)

// maxLetters bounds the dead letters that are remembered.
const maxLetters = 1 << 20

// queues returns what a share group has done in the partitions that it has begun.
func (c *comparison) queues(ctx context.Context, groups []cluster.Group) map[int32]*match.Queue {
	c.cluster.ReadReports(ctx, groups)
	queues, letters := map[int32]*match.Queue{}, c.letters(ctx)
	for _, q := range groups[0].Queues {
		if q.Topic != c.Topic {
			continue
		}
		if q.ReportErr != nil {
			c.lacks(cluster.GapOf("the leader's view of the queue in "+q.String(), q.ReportErr))
		}
		if start, ok := q.Start.Get(); ok {
			queues[q.Partition] = match.NewQueue(start, q.Report, letters[q.Partition])
		}
	}
	return queues
}

// letters returns the offsets of the topic for which the group has a dead letter. One that is not found leaves
// its event undecided at worst, so errors do not matter.
func (c *comparison) letters(ctx context.Context) map[int32]map[int64]bool {
	topic, _ := c.cluster.DeadLetterTopic(ctx, c.Group)
	if topic == "" || len(c.Effects) == 0 {
		return nil
	}
	found, n := map[int32]map[int64]bool{}, 0
	_, _ = source.ReadTopic(ctx, c.cluster, c.Timeout, topic, func(r *kgo.Record) error {
		o, _, err := letter.Origin(r)
		if err != nil || !letter.Is(r) || o.Topic != c.Topic || o.Group != c.Group || n == maxLetters {
			return nil
		}
		if found[o.Partition] == nil {
			found[o.Partition] = map[int64]bool{}
		}
		found[o.Partition][o.Offset], n = true, n+1
		return nil
	})
	return found
}
