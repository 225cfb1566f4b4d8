package effect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
)

// Prune deletes at most limit inbox rows that were applied before a time, and returns how
// many. If a deleted event is delivered again, it is Stale, or Applied a second time if
// it has no entity. So keep rows longer than the topic keeps its records, and longer than
// anybody may redrive them. The offsets up to that of a deleted row then count as closed.
func (s *Store) Prune(ctx context.Context, before time.Time, limit int) (int64, error) {
	var deleted int64
	err := s.db.Write(ctx, func(tx sqlstore.Querier) error {
		n, ends, err := s.forget(ctx, tx, before, limit)
		if err != nil {
			return err
		}
		for _, end := range ends {
			if err := s.closeUpTo(ctx, tx, end.place); err != nil {
				return err
			}
		}
		deleted = n
		return nil
	})
	if err != nil {
		return 0, err
	}
	return deleted, nil
}

// closeUpTo notes that the offsets of a partition up to p are closed. A note that reaches further stays, unless it
// is about an earlier topic of the same name.
func (s *Store) closeUpTo(ctx context.Context, tx sqlstore.Querier, p place) error {
	args := []any{s.o.Scope, p.topic, p.partition, p.topicID, p.offset}
	_, err := tx.ExecContext(ctx, `DELETE FROM tidemark_closed WHERE scope = $1 AND topic = $2 AND part = $3
		AND CASE WHEN topic_id IN ('', $4) OR $4 = '' THEN last_off <= $5 ELSE first_off = 0 END`, args...)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, `INSERT INTO tidemark_closed (scope, topic, part, topic_id, first_off, last_off)
		VALUES ($1, $2, $3, $4, 0, $5) ON CONFLICT DO NOTHING`, args...)
	return err
}

// prunedEnd is the highest deleted offset of a partition, and when the last deleted event of it was applied.
type prunedEnd struct {
	place
	appliedMs int64
}

// forget deletes rows. It returns how many, and where they end in each partition. Of two topics with one name,
// the later comes last.
func (s *Store) forget(ctx context.Context, tx sqlstore.Querier, before time.Time, limit int) (int64, []prunedEnd, error) {
	rows, err := tx.QueryContext(ctx, `DELETE FROM tidemark_inbox WHERE scope = $1 AND event_id IN
		(SELECT event_id FROM tidemark_inbox WHERE scope = $1 AND applied_ms < $2 ORDER BY applied_ms LIMIT $3)
		RETURNING topic, topic_id, part, off, applied_ms`, s.o.Scope, before.UnixMilli(), limit)
	if err != nil {
		return 0, nil, err
	}
	defer rows.Close()
	var n int64
	ends := map[place]prunedEnd{} // by partition, whose place has no offset
	for rows.Next() {
		var row prunedEnd
		if err := rows.Scan(&row.topic, &row.topicID, &row.partition, &row.offset, &row.appliedMs); err != nil {
			return 0, nil, err
		}
		n++
		if row.topic == "" || row.offset < 0 {
			continue
		}
		partition := place{topic: row.topic, topicID: row.topicID, partition: row.partition}
		row.offset = max(row.offset, ends[partition].offset)
		row.appliedMs = max(row.appliedMs, ends[partition].appliedMs)
		ends[partition] = row
	}
	byTime := func(a, b prunedEnd) int { return cmp.Compare(a.appliedMs, b.appliedMs) }
	return n, slices.SortedFunc(maps.Values(ends), byTime), rows.Err()
}
