package reconcile

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/replay"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// DefaultGrace is how old a record must be before Pair and Keys report that the other
// topic, or the cache, lacks it.
const DefaultGrace = time.Minute

// Pair compares the events of o.Topic with those of a newer topic. Without o.From, it begins
// where the newer topic does, because that is when events began to go to both.
func Pair(ctx context.Context, o Options, newer string) (match.PairReport, error) {
	p := match.NewPair(o.Topic, newer, o.Items)
	beginMs, err := o.pairBegin(ctx, newer)
	if err != nil {
		return match.PairReport{}, err
	}
	youngMs := time.Now().Add(-o.Grace).UnixMilli()
	for side, topic := range []string{o.Topic, newer} {
		// The two records of an event have different times, so one may be before the beginning.
		from, err := replay.Since(ctx, o.Client, topic, max(0, beginMs-o.Grace.Milliseconds()))
		if err != nil {
			return match.PairReport{}, fmt.Errorf("topic %s: %w", topic, err)
		}
		log, err := open(ctx, o, topic, &from)
		if err != nil {
			return match.PairReport{}, err
		}
		err = log.each(ctx, o, func(r *kgo.Record) error {
			age := match.Due
			switch at := r.Timestamp.UnixMilli(); {
			case at < beginMs:
				age = match.Early
			case at > youngMs:
				age = match.Young
			}
			return p.Record(match.Side(side), o.ID(r), r.Partition, r.Offset, age)
		})
		if err != nil {
			return match.PairReport{}, err
		}
	}
	r := p.Report()
	return r, name(ctx, o, r.Classes, o.ID)
}

// pairBegin returns the time from which on both topics must have every event, in Unix
// milliseconds. It is 0 if the newer topic is empty.
func (o *Options) pairBegin(ctx context.Context, newer string) (int64, error) {
	if o.From != nil {
		return o.From.AtMs, nil
	}
	log, err := open(ctx, *o, newer, nil)
	if err != nil {
		return 0, err
	}
	first := int64(0)
	for _, span := range log.list() {
		if span.First >= span.End {
			continue
		}
		r, err := survey.Record(ctx, o.Client, newer, span.Partition, span.First)
		if errors.Is(err, survey.ErrNoRecord) {
			continue
		}
		if err != nil {
			return 0, err
		}
		if at := r.Timestamp.UnixMilli(); first == 0 || at < first {
			first = at
		}
	}
	return first, nil
}

// Keys compares the keys of a topic with those of a cache.
func Keys(ctx context.Context, o Options, cache []*source.Ledger) (match.KeysReport, error) {
	policy, err := cleanup(ctx, o.Client, o.Topic)
	if err != nil {
		return match.KeysReport{}, err
	}
	marks, err := passed(ctx, o)
	if err != nil {
		return match.KeysReport{}, err
	}
	since := time.Now().Add(-o.Grace).UnixMilli()
	fresh := func(r *kgo.Record) bool {
		if mark, ok := marks[r.Partition]; ok {
			return r.Offset >= mark
		}
		return r.Timestamp.UnixMilli() > since
	}
	k := match.NewKeys(o.Topic, policy.compacted && !policy.deletes, o.Items)
	if err := o.read(ctx, "keys", cache, func(e *ledger.Entry) error { return k.Cached([]byte(e.ID)) }); err != nil {
		return match.KeysReport{}, err
	}
	log, err := open(ctx, o, o.Topic, nil)
	if err == nil {
		err = log.each(ctx, o, func(r *kgo.Record) error { return k.Record(r.Key, r.Value == nil, r.Partition, r.Offset, fresh(r)) })
	}
	if err == nil {
		err = o.read(ctx, "keys, again", cache, func(e *ledger.Entry) error { k.CachedAgain([]byte(e.ID)); return nil })
	}
	if err != nil {
		return match.KeysReport{}, err
	}
	r := k.Report()
	return r, name(ctx, o, r.Classes, func(r *kgo.Record) []byte { return r.Key })
}

// name reads the ids of records of which only the position is known.
func name(ctx context.Context, o Options, classes []match.Class, id source.ID) error {
	for i := range classes {
		for j := range classes[i].First {
			item := &classes[i].First[j]
			if item.ID != "" || item.At.Topic == "" {
				continue
			}
			r, err := survey.Record(ctx, o.Client, item.At.Topic, item.At.Partition, item.At.Offset)
			if err != nil {
				return err
			}
			item.ID = string(id(r))
		}
	}
	return nil
}
