package change

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/moment"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// maxKeys bounds the keys that Verify remembers, at about 30 bytes each.
const maxKeys = 10_000_000

// Routing says where the keys have gone since a topic got more partitions.
type Routing struct {
	Records int64 `json:"records"`
	Keys    int64 `json:"keys"`
	// Split counts the keys that are in several partitions. Their order is not kept.
	Split int64 `json:"split_keys"`
	// First names a record whose key is in another partition too.
	First string `json:"first,omitempty"`
}

// ErrNotGrown means that a change has not added partitions, or not yet.
var ErrNotGrown = errors.New("the change has not added partitions")

// Verify reads what was written since a change has added partitions, and finds the keys that are
// in two of them. That happens while one sender knows the new number and another does not.
func (c *Change) Verify(ctx context.Context, t Tools) (cover.Reading[Routing], error) {
	if c.Plan.Kind != staged.Partitions || c.State.SwitchedAtMs == 0 {
		return cover.Reading[Routing]{}, ErrNotGrown
	}
	began := time.Now()
	now, err := take(ctx, &c.Plan, t, []string{})
	if err != nil {
		return cover.Reading[Routing]{}, err
	}
	var barrier boundary.Boundary
	for _, e := range c.Journal {
		if len(e.Barrier) > 0 {
			barrier.Points = e.Barrier
		}
	}
	spans, gaps := logread.Spans{}, now.GapsOfTopic(c.Plan.Topic)
	if was, ok := barrier.Of(c.Plan.Topic, 0); ok && len(gaps) == 0 && now.Topic(c.Plan.Topic).ID != was.TopicID {
		return cover.Of(Routing{}, cover.Gap{Cause: cover.Removed, What: "the records since the switch", Why: c.Plan.Topic + " was deleted"}), nil
	}
	for _, at := range now.PartitionsOf(c.Plan.Topic) {
		from, _ := barrier.Of(at.Topic, at.Partition)
		first, _ := from.Next.Get()
		end, ok := at.HighWatermark.Get()
		if !ok {
			gaps = append(gaps, cover.Gap{Cause: cover.NoLeader, What: at.Place().String(), Why: "its end is not known"})
		}
		spans.Put(at.Topic, at.Partition, logread.Span{First: first, End: end})
	}
	if refreshed := time.UnixMilli(c.Plan.RefreshedAtMs(&c.State)); began.Before(refreshed) {
		gaps = append(gaps, cover.Gap{Cause: cover.NotRead, What: "what the senders will still write",
			Why: "one that was not restarted may use the old partitions until " + moment.Describe(refreshed, began)})
	}
	return route(ctx, t, spans).Lacking(gaps...), nil
}

func route(ctx context.Context, t Tools, spans logread.Spans) cover.Reading[Routing] {
	const several = -1
	var out Routing
	var gaps cover.Gaps
	seed, homes := maphash.MakeSeed(), map[uint64]int32{}
	log := logread.New(t.Cluster, spans, kgo.ReadUncommitted())
	log.Patience = t.Timeout
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		for _, r := range records {
			if out.Records++; r.Key == nil {
				continue
			}
			key := maphash.Bytes(seed, r.Key)
			switch home, known := homes[key]; {
			case !known:
				homes[key] = r.Partition
			case home != r.Partition && home != several:
				if out.Split++; out.First == "" {
					out.First = fmt.Sprintf("the key of %s/%d:%d is in partition %d too", r.Topic, r.Partition, r.Offset, home)
				}
				homes[key] = several
			}
		}
		if err == nil && len(homes) > maxKeys {
			err = fmt.Errorf("there are more than %s", words.Of(maxKeys, "key"))
		}
		if err != nil {
			gaps = append(gaps, cluster.GapOf("the rest of the records", err))
			break
		}
	}
	if len(log.Removed) > 0 {
		gaps = append(gaps, cover.Gap{Cause: cover.Removed, What: "the first records since the switch", Why: "retention has deleted them"})
	}
	out.Keys = int64(len(homes))
	return cover.Of(out, gaps...)
}
