package reconcile

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// Options of a comparison.
type Options struct {
	Client *kgo.Client
	Topic  string
	// From is where the search begins, nil for the log start. Its time is 0 if the position
	// does not belong to a time.
	From *boundary.Boundary
	// ID finds the id of a record.
	ID source.ID
	// Items is how many events of each class are named.
	Items int
	// Grace is how old a record must be before Pair and Keys report that it is missing
	// elsewhere.
	Grace time.Duration
	// Progress is called now and then with the number of records or lines read so far.
	Progress func(what string, n int64)

	// Sent and Effects are the ledgers of the sender and of the consumer.
	Sent, Effects []*source.Ledger
	// Group is the consumer. Records that it has passed must have an effect. If it is empty,
	// no missing effect is final.
	Group string
}

// Result is what Ledgers found, with the searched part of the log.
type Result struct {
	Topic string `json:"topic"`
	Spans []Span `json:"searched"`
	match.Report
}

// Span is the searched part of a partition, End excluded.
type Span struct {
	Partition int32 `json:"partition"`
	First     int64 `json:"first"`
	End       int64 `json:"end"`
}

// Ledgers compares ledgers with the log of a topic.
func Ledgers(ctx context.Context, o Options) (Result, error) {
	res := Result{Topic: o.Topic}
	policy, err := cleanup(ctx, o.Client, o.Topic)
	if err != nil {
		return res, err
	}
	marks, err := passed(ctx, o)
	if err != nil {
		return res, err
	}
	m := match.Options{
		Topic: o.Topic, Sent: len(o.Sent) > 0, Effects: len(o.Effects) > 0, Marks: marks, Compacted: policy.compacted, Items: o.Items, NowMs: time.Now().UnixMilli(),
	}
	if o.From != nil {
		m.FromMs = o.From.AtMs
	}
	l := match.NewLedgers(m)
	if err := o.read(ctx, "effects", o.Effects, l.Effect); err != nil {
		return res, err
	}
	if err := o.read(ctx, "sent", o.Sent, l.Sent); err != nil {
		return res, err
	}
	log, err := open(ctx, o, o.Topic, o.From)
	if err != nil {
		return res, err
	}
	l.Search(log.spans)
	res.Spans = log.list()
	if err := log.each(ctx, o, func(r *kgo.Record) error { return l.Record(o.ID(r), r.Partition, r.Offset, r.Timestamp.UnixMilli()) }); err != nil {
		return res, err
	}
	again := func(do func(*ledger.Entry)) source.Each {
		return func(e *ledger.Entry) error { do(e); return nil }
	}
	sent, effects := l.Settle()
	if sent {
		err = o.read(ctx, "sent, again", o.Sent, again(l.SentAgain))
	}
	if effects && err == nil {
		err = o.read(ctx, "effects, again", o.Effects, again(l.EffectAgain))
	}
	res.Report = l.Report()
	return res, err
}

// progressEvery is how many records or lines there are between two calls of Progress.
const progressEvery = 250_000

func (o *Options) progress(what string, n int64) {
	if o.Progress != nil && n%progressEvery == 0 {
		o.Progress(what, n)
	}
}

func (o *Options) read(ctx context.Context, what string, sources []*source.Ledger, each source.Each) error {
	n := int64(0)
	for _, s := range sources {
		err := s.Read(ctx, func(e *ledger.Entry) error {
			n++
			o.progress(what, n)
			return each(e)
		})
		if err != nil {
			return fmt.Errorf("ledger (%s): %w", what, err)
		}
	}
	return nil
}

// passed returns the offsets below which the group will not read again, because
// everything there is committed, or reported as finished in the beacon.
func passed(ctx context.Context, o Options) (map[int32]int64, error) {
	if o.Group == "" {
		return nil, nil
	}
	g, err := survey.New(o.Client, survey.Options{}).Read(ctx, o.Group)
	if err != nil {
		return nil, fmt.Errorf("group %s: %w", o.Group, err)
	}
	marks := map[int32]int64{}
	for _, r := range g.Readings {
		if r.Topic != o.Topic {
			continue
		}
		if at, ok := r.Committed.Get(); ok {
			marks[r.Partition] = at
		}
		if r.Beacon != nil {
			marks[r.Partition] = max(marks[r.Partition], r.Beacon.Effect)
		}
	}
	return marks, nil
}
