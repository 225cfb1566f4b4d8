package reconcile

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// Result is what Ledgers found, with the searched part of the log.
type Result struct {
	Topic string `json:"topic"`
	Spans []Span `json:"searched"`
	match.Report
	// Ledgers says what became of the lines of each ledger.
	Ledgers []source.Tally `json:"ledgers"`
	// OfQueue means that the group is a share group.
	OfQueue bool `json:"-"`
	Judgement
}

// Ledgers compares ledgers with the log of a topic.
func Ledgers(ctx context.Context, o Options) (Result, error) {
	c, res := newComparison(o), Result{Topic: o.Topic}
	if err := c.checkPosition(ctx); err != nil {
		return res, err
	}
	marks, queues := c.passed(ctx)
	res.OfQueue = queues != nil
	policy := c.policy(ctx)
	l := match.NewLedgers(match.Options{
		Topic: o.Topic, Sent: len(o.Sent) > 0, Effects: len(o.Effects) > 0, Items: o.Items, Sequences: o.Seq != nil, MaySkip: o.MaySkip,
		Compacted: policy.compacted, PolicyUnread: policy.unread, Marks: marks, Queues: queues, FromMs: c.fromMs(), NowMs: time.Now().UnixMilli(),
	})
	effects, err := c.read(ctx, "effects", o.Effects, l.Effect)
	if err != nil {
		return res, err
	}
	sent, err := c.read(ctx, "sent", o.Sent, l.Sent)
	if err != nil {
		return res, err
	}
	l.Lacks(match.Lack{Sent: lacking(sent), Effects: lacking(effects)})
	res.Ledgers = append(sent, effects...)
	if res.Spans, err = c.search(ctx, l); err != nil {
		return res, err
	}
	if err := c.settle(ctx, l); err != nil {
		return res, err
	}
	res.Report = l.Report()
	c.cover(&res.Report)
	res.Judgement = c.judge(res.Classes)
	return res, nil
}

// search gives every record of the log to l.
func (c *comparison) search(ctx context.Context, l *match.Ledgers) ([]Span, error) {
	ends, known := map[int32]int64(nil), true
	if l.Unsure() {
		ends, known = c.leaderEnds(ctx) // before the high watermarks, which pass them if all is well
	}
	log, err := c.open(ctx, c.Topic, c.start())
	if err != nil {
		return nil, err
	}
	for partition, span := range log.spans {
		if !known || !span.Unread && ends[partition] > span.High {
			l.Withheld()
		}
	}
	aborted := func(r *kgo.Record) { l.Aborted(c.ID(r), r.Partition, r.Offset) }
	err = c.each(ctx, log, aborted, func(r *kgo.Record) error {
		if r.Attrs.IsTransactional() {
			l.Transactional()
		}
		id := c.ID(r)
		if c.Seq != nil {
			if err := l.Numbered(id, c.Entity(r), c.Seq(r), r.Partition, r.Offset); err != nil {
				return err
			}
		}
		return l.Record(id, r.Partition, r.Offset, r.Timestamp.UnixMilli())
	})
	if l.Search(log.spans); c.Seq != nil {
		c.lacksRemoved(log)
	}
	return log.list(), err
}

// settle reads the ledgers again if the log lacks some of their events.
func (c *comparison) settle(ctx context.Context, l *match.Ledgers) (err error) {
	sent, effects := l.Settle()
	if sent {
		err = c.readAgain(ctx, "sent, again", c.Sent, l.SentAgain)
	}
	if effects && err == nil {
		err = c.readAgain(ctx, "effects, again", c.Effects, l.EffectAgain)
	}
	return err
}

// readAgain notes only the gaps of a ledger that broke off. The others are known from the
// first reading, or are in lines that came after it.
func (c *comparison) readAgain(ctx context.Context, what string, ledgers []*source.Ledger, do func(*ledger.Entry)) error {
	known := len(c.gaps)
	tallies, err := c.read(ctx, what, ledgers, func(e *ledger.Entry) error { do(e); return nil })
	if lacking(tallies) < match.Any {
		c.gaps = c.gaps[:known]
	}
	return err
}

// cover notes what the report shows to be missing.
func (c *comparison) cover(r *match.Report) {
	if len(c.Sent)+len(c.Effects) > 0 {
		c.lacksIDs(r.NoID, r.Records, c.IDPlace)
	}
	if q := r.Sequences; q != nil && q.Unnumbered > 0 {
		c.lacks(cover.Gap{
			Cause: cover.NotRead, What: "the order of " + words.Of(q.Unnumbered, "record") + " of " + c.Topic,
			Why: "no entity or no whole number where --entity and --seq say",
		})
	}
	if r.Unaccounted > 0 {
		c.lacks(cover.Gap{
			Cause: cover.Removed, What: "at most " + words.Of(r.Unaccounted, "record") + " of " + c.Topic,
			Why: "removed by retention, and no ledger tells of their effects",
		})
	}
	if r.Removed > 0 && len(c.Effects) == 0 {
		c.lacks(cover.Gap{Cause: cover.Removed, What: "the records of " + words.Of(r.Removed, "acknowledged event"), Why: "removed by retention"})
	}
	switch {
	case len(c.Sent) > 0 && r.Acked+r.Rejected+r.Unknown == 0:
		c.lacksAll("every line of the sender's ledger is from before the start of the search")
	case r.Records+r.Removed+r.Acked+r.Rejected+r.Unknown == 0 && len(r.Classes) == 0:
		c.lacksAll("the searched part of the log is empty")
	}
}
