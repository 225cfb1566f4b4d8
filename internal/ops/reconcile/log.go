package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/client/logread"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
)

// log is the part of a topic that is searched.
type log struct {
	topic string
	spans map[int32]match.Span
}

// open determines which part of the log to search. That part ends at the last stable
// offset, because the records of an open transaction may still be aborted.
func open(ctx context.Context, o Options, topic string, from *boundary.Boundary) (*log, error) {
	bounds, err := logbounds.Read(ctx, o.Client, topic)
	if err == nil {
		err = cmp.Or(bounds.Topics[topic].Err, bounds.Err())
	}
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", topic, err)
	}
	l := &log{topic, map[int32]match.Span{}}
	for _, partition := range bounds.Topics[topic].Partitions {
		start, err := bounds.Find(bounds.LogStart, topic, partition)
		end, endErr := bounds.Find(bounds.LastStable, topic, partition)
		high, highErr := bounds.Find(bounds.HighWatermark, topic, partition)
		if err := cmp.Or(err, endErr, highErr); err != nil {
			return nil, fmt.Errorf("%s/%d: %w", topic, partition, err)
		}
		span := match.Span{First: start.Offset, End: end.Offset, High: high.Offset, Expired: start.Offset > 0}
		if from != nil {
			// A partition that was added later begins at its start.
			if p, ok := from.Of(topic, partition); ok {
				at, known := p.Next.Get()
				span.First = min(max(start.Offset, at), end.Offset)
				span.Expired = !known || start.Offset > at || from.AtMs == 0 && at > 0
			}
		}
		l.spans[partition] = span
	}
	return l, nil
}

func (l *log) list() []Span {
	var out []Span
	for _, p := range slices.Sorted(maps.Keys(l.spans)) {
		out = append(out, Span{p, l.spans[p].First, l.spans[p].End})
	}
	return out
}

// readBytes is how much of a partition is read at once. Records may be compressed twenty to
// one, and then take a hundred times as much memory as they did in the answer.
const readBytes = 128 << 10

// each calls do for every record. The next records are fetched while do works.
func (l *log) each(ctx context.Context, o Options, do func(*kgo.Record) error) error {
	spans := logread.Spans{}
	for partition, span := range l.spans {
		spans.Put(l.topic, partition, logread.Span{First: span.First, End: span.End})
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type batch struct {
		records []*kgo.Record
		err     error
	}
	batches := make(chan batch)
	go func() {
		defer close(batches)
		in := logread.New(o.Client, spans, kgo.ReadCommitted())
		in.Bytes = readBytes
		for len(in.Left) > 0 {
			records, err := in.Next(ctx)
			select {
			case batches <- batch{records, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()
	n := int64(0)
	for b := range batches {
		for _, r := range b.records {
			n++
			o.progress(l.topic, n)
			if err := do(r); err != nil {
				return fmt.Errorf("%s/%d offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
		}
		if b.err != nil {
			return fmt.Errorf("read %s: %w", l.topic, b.err)
		}
	}
	return ctx.Err()
}

// policy says which records a topic removes.
type policy struct{ compacted, deletes bool }

func cleanup(ctx context.Context, cl *kgo.Client, topic string) (policy, error) {
	found, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return policy{}, fmt.Errorf("settings of %s: %w", topic, err)
	}
	r, err := found.On(topic, nil)
	if err = cmp.Or(err, r.Err); err != nil {
		return policy{}, fmt.Errorf("settings of %s: %w", topic, err)
	}
	for _, c := range r.Configs {
		if c.Key == "cleanup.policy" {
			return policy{strings.Contains(c.MaybeValue(), "compact"), strings.Contains(c.MaybeValue(), "delete")}, nil
		}
	}
	return policy{deletes: true}, nil
}
