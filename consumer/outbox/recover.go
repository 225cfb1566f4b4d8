package outbox

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/client/logread"
)

// recover finds out whether the rows in status Sending are in the log.
//
// Such rows remain when a publisher died, or when it gave up a round without an answer.
// The request may never have been sent, it may have been lost, or the broker may have
// appended the records and only the answer was lost. Sending all of them again would
// publish some events twice. Taking them for published would lose some.
//
// So recover reads the log and looks for their event ids. Rows that it finds become
// Published. The others become Pending and are sent again, in their order. This is right
// only if no request of the old round can arrive after the search. acquire guarantees it:
// the lease under which the rows were sent has run out.
//
// If recover itself is interrupted, it has changed nothing, and the next publisher
// repeats it.
func (p *Publisher) recover(ctx context.Context, cl *sender) (ends, error) {
	var rows []Row
	var text string
	err := p.call(ctx, "read the rows in flight", func(ctx context.Context) (err error) {
		if rows, err = p.box.query(ctx, "scope = $1 AND status = 1 ORDER BY position", p.box.scope); err != nil || len(rows) == 0 {
			return err
		}
		return p.box.db.Scan(ctx, `SELECT boundary FROM tidemark_outbox_publisher WHERE scope = $1`, []any{p.box.scope}, &text)
	})
	if err != nil || len(rows) == 0 {
		return ends{}, err
	}
	from := ends{}
	if err := json.Unmarshal([]byte(text), &from); err != nil {
		return nil, fmt.Errorf("boundary of the outbox: %w", err)
	}
	found, err := p.find(ctx, cl, from, rows)
	if err != nil {
		return nil, fmt.Errorf("look for %d rows in the log: %w", len(rows), err)
	}
	var there []place
	var again []Row
	for _, r := range rows {
		if at, ok := found[r.Message.ID]; ok {
			there = append(there, place{r, at})
		} else {
			again = append(again, r)
		}
	}
	if err := p.change(ctx, "settle the rows in flight", from, func(ctx context.Context, q sqlstore.Querier) error {
		if err := p.box.published(ctx, q, there); err != nil {
			return err
		}
		return p.box.setStatus(ctx, q, again, Sending, Pending)
	}); err != nil {
		return nil, err
	}
	p.o.Logger.Info("outbox rows of a publisher that ended are settled", "scope", p.box.scope, "rows", len(rows), "in the log", len(found))
	return ends{}, nil
}

// find searches the log for rows and returns their records by event id. It stops as soon
// as it has found all. It renews the lease while it reads, however long the log is. If it
// cannot read anything for most of a lease, it fails, so that another publisher can try.
func (p *Publisher) find(ctx context.Context, cl *sender, from ends, rows []Row) (map[string]*kgo.Record, error) {
	open := map[string]string{} // the topics of the rows, by event id
	topics := map[string]bool{}
	for _, r := range rows {
		open[r.Message.ID] = r.Message.Topic
		topics[r.Message.Topic] = true
	}
	spans, err := searched(ctx, cl, from, slices.Collect(maps.Keys(topics)))
	if err != nil {
		return nil, err
	}
	found := map[string]*kgo.Record{}
	for log := logread.New(cl.Client, spans, kgo.ReadUncommitted()); len(log.Left) > 0 && len(found) < len(rows); {
		if time.Since(p.renewed) > p.o.Lease/4 {
			if err := p.change(ctx, "renew the lease", from, nil); err != nil {
				return nil, err
			}
		}
		step, cancel := context.WithTimeout(ctx, p.o.Lease*3/4)
		records, err := log.Next(step)
		cancel()
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			if id := eventID(r); open[id] == r.Topic && found[id] == nil {
				found[id] = r
			}
		}
	}
	return found, nil
}

// laterMs is how much later than the claim a record must be dated to prove that the
// search can stop there. Brokers refuse records that are dated more than an hour ahead
// (message.timestamp.after.max.ms). The second hour allows for clocks that differ.
const laterMs = 2 * 3600 * 1000

// searched returns which part of each log can contain the rows. It begins at the stored
// end, or at the log start if retention has passed that. It ends at the first record that
// was written long after the claim, or at the log end of the leader. It may not end at the
// high watermark: the leader may have appended the rows and still wait for its followers.
func searched(ctx context.Context, cl *sender, from ends, topics []string) (logread.Spans, error) {
	logs, err := logbounds.Read(ctx, cl, topics...)
	if err != nil {
		return nil, err
	}
	var later kadm.ListedOffsets
	if ms := from[claimed][0]; ms > 0 { // older versions did not store it
		later = logs.At(ctx, cl, ms+laterMs)
	}
	spans := logread.Spans{}
	return spans, each(logs.LogEnds(ctx, cl), func(end kadm.ListedOffset) error {
		start, err := logs.Find(logs.LogStart, end.Topic, end.Partition)
		if err != nil {
			return fmt.Errorf("log start of %s/%d: %w", end.Topic, end.Partition, err)
		}
		span := logread.Span{First: from[end.Topic][end.Partition], End: end.Offset}
		// Such a record below the start of the search proves nothing.
		if o, ok := later.Lookup(end.Topic, end.Partition); ok && o.Err == nil && o.Offset >= span.First {
			span.End = min(span.End, o.Offset)
		}
		span.First = max(span.First, start.Offset)
		spans.Put(end.Topic, end.Partition, span)
		return nil
	})
}

// eventID returns the last id, which is the publisher's. A row may have that header itself.
func eventID(r *kgo.Record) string {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == consumer.HeaderEventID {
			return string(h.Value)
		}
	}
	return ""
}
