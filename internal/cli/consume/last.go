package consume

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/logread"
)

// maxWindow bounds the offsets of one partition that are looked at in one step.
const maxWindow = 20_000

// keepLast narrows each span to its last n records. Markers of transactions, aborted
// records and compaction leave offsets without a record, so it reads backwards and counts.
func keepLast(ctx context.Context, a *app.App, cl *kgo.Client, spans map[partition]span, n int64, isolation kgo.IsolationLevel) error {
	// A tail is the last records of a partition that have been found: those from below on.
	type tail struct{ below, missing int64 }
	open := map[partition]*tail{}
	for p, s := range spans {
		if n == 0 {
			spans[p] = span{s.end, s.end, s.held}
		} else if s.end-s.start > n {
			open[p] = &tail{below: s.end, missing: n}
		}
	}
	for window := min(n, maxWindow); len(open) > 0; window = min(window*4, maxWindow) {
		windows := logread.Spans{}
		for p, t := range open {
			first := max(spans[p].start, t.below-window)
			windows.Put(p.topic, p.id, logread.Span{First: first, End: t.below})
			t.below = first
		}
		log := logread.New(cl, windows, isolation)
		log.Patience = a.Timeout
		found, err := offsetsIn(ctx, log)
		if err != nil {
			return app.Explain(err, "", "find the last %d records", n)
		}
		for p, t := range open {
			switch t.missing -= int64(len(found[p])); {
			case t.missing <= 0:
				spans[p] = span{found[p][-t.missing], spans[p].end, spans[p].held}
				delete(open, p)
			case t.below == spans[p].start:
				delete(open, p)
			}
		}
	}
	return nil
}

// offsetsIn returns the offsets of the records that log has left, in order.
func offsetsIn(ctx context.Context, log *logread.Reader) (map[partition][]int64, error) {
	found := map[partition][]int64{}
	for len(log.Left) > 0 {
		records, err := log.Next(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			p := partition{r.Topic, r.Partition}
			found[p] = append(found[p], r.Offset)
		}
	}
	return found, nil
}
