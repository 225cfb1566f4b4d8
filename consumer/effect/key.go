package effect

import (
	"context"
	"database/sql"
	"errors"
	"time"
)

// An event is known by its source and its id, but the primary key of the inbox has only the id. It has to stay
// so, because programs that store no source share the table, and must find the events of those that do.
//
// So the first event with an id gets the row of that id, and writes its source into it. An event of another
// source then gets the row of SharedID. A row without a source stands for every event with its id, since
// nobody knows which of them it was.

// SharedID returns the event_id of an event whose id another source has used first.
func SharedID(id, source string) string {
	if source == "" {
		return id
	}
	return id + " from " + source
}

const (
	insertByID = `INSERT INTO tidemark_inbox
		(scope, source, event_id, entity, sequence, topic, topic_id, part, off, generation, applied_ms)
		VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)
		ON CONFLICT (scope, event_id) DO NOTHING RETURNING event_id`
	// insertBySource also takes the shared id if only that row is left, after the first was pruned.
	insertBySource = `INSERT INTO tidemark_inbox
		(scope, source, event_id, entity, sequence, topic, topic_id, part, off, generation, applied_ms)
		VALUES ($1, $2, CASE WHEN EXISTS (SELECT 1 FROM tidemark_inbox
			WHERE scope = $1 AND event_id IN ($3, $3 || ' from ' || $2) AND source <> '' AND (source, event_id) <> ($2, $3))
			THEN $3 || ' from ' || $2 ELSE $3 END, $4, $5, $6, $7, $8, $9, $10, $11)
		ON CONFLICT (scope, event_id) DO NOTHING RETURNING event_id`
)

// insert adds the inbox row of an event and returns its event_id, or "" if the event has a row already.
//
// If another transaction is inserting the same id, this one waits until the other ends. That may have been
// another event, which only a second statement can see.
func (s *Store) insert(ctx context.Context, tx *sql.Tx, e Event) (rowID string, err error) {
	statement := insertByID
	tries := 1
	if e.Source != "" {
		statement = insertBySource
		tries = 2
	}
	for range tries {
		err = tx.QueryRowContext(ctx, statement, s.o.Scope, e.Source, e.ID, e.Entity, e.Sequence,
			e.Topic, e.TopicID, e.Partition, e.Offset, e.Generation, time.Now().UnixMilli()).Scan(&rowID)
		if !errors.Is(err, sql.ErrNoRows) {
			return rowID, err
		}
	}
	return "", nil
}
