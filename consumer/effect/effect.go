package effect

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
)

// Dialect is the kind of database.
type Dialect = sqlstore.Dialect

// Dialects.
const (
	SQLite   = sqlstore.SQLite
	Postgres = sqlstore.Postgres
)

// OpenSQLite opens the database file at path. The write-ahead log is fsynced at every
// commit, and transactions take the write lock when they begin. You may also open the
// database yourself, if you retry transactions that fail with a Retryable error.
func OpenSQLite(path string) (*sql.DB, error) { return sqlstore.OpenSQLite(path) }

// OpenPostgres opens a PostgreSQL database by URL or keyword string. It uses no named prepared statements, and so
// works behind PgBouncer, unless dsn sets pgx's default_query_exec_mode.
func OpenPostgres(dsn string) (*sql.DB, error) { return sqlstore.OpenPostgres(dsn) }

// Retryable reports whether a transaction that failed with err may succeed when it is
// repeated from the beginning, because it failed through a conflict, a deadlock or a lock
// wait.
func Retryable(err error) bool { return sqlstore.Retryable(err) }

//go:embed migrations
var migrations embed.FS

var schema = sqlstore.Schema{
	Table: "tidemark_effect_schema", Files: migrations,
	Optional: []sqlstore.Column{
		{Table: "tidemark_inbox", Name: "source"},
		{Table: "tidemark_inbox", Name: "topic_id"},
		{Table: "tidemark_closed", Name: "topic_id"},
	},
}

// Migrate brings the tables to the version of this program and returns that version. Open
// does this too. Call Migrate separately if the application's database user may not
// create tables.
func Migrate(ctx context.Context, db *sql.DB, d Dialect) (int, error) {
	return schema.Migrate(ctx, db, d)
}

// Outcome is the result of Apply.
type Outcome int8

// Outcomes of Apply.
const (
	// Applied: the event is new and the next in order. Write its effect and commit.
	Applied Outcome = iota + 1
	// Duplicate: this event was applied before. There is nothing to do. The transaction
	// may be committed or rolled back.
	Duplicate
	// Gap: the event before this one was not applied yet. Nothing was written; try again
	// later.
	Gap
	// Stale: the entity has passed this sequence, and this event was not applied, as far
	// as the inbox knows. Nothing was written, and trying again does not help: quarantine
	// the event.
	Stale
)

// String returns the name of the outcome.
func (o Outcome) String() string {
	switch o {
	case Applied:
		return "applied"
	case Duplicate:
		return "duplicate"
	case Gap:
		return "gap"
	case Stale:
		return "stale"
	}
	return fmt.Sprintf("outcome(%d)", int8(o))
}

// Result is an outcome and the state of the entity that led to it.
type Result struct {
	Outcome Outcome
	// Version is the last sequence applied to the entity. It is 0 for an event without an
	// entity, and FirstSequence-1 for an entity without events.
	Version int64
	// Holder is set for Stale. It is the event that was applied with this sequence. It is
	// empty if the inbox has no such row any more. Then this event is probably a
	// duplicate that Prune has removed.
	Holder string
}

// String describes the result in one line.
func (r Result) String() string {
	switch {
	case r.Outcome == Gap:
		return fmt.Sprintf("gap: the entity is at %d", r.Version)
	case r.Outcome == Stale && r.Holder != "":
		return fmt.Sprintf("stale: the entity is at %d, and event %s has this sequence", r.Version, r.Holder)
	case r.Outcome == Stale:
		return fmt.Sprintf("stale: the entity is at %d, and the inbox does not go back that far", r.Version)
	}
	return r.Outcome.String()
}

// ErrConflict means that an event with the same id but another entity or sequence was
// applied before: the producer has used an id twice. Quarantine the event.
var ErrConflict = errors.New("event id was applied with another entity or sequence")

// Options configure a store. The zero value works.
type Options struct {
	// Scope separates consumers that share a database. Use the name of the consumer
	// group.
	Scope string
	// FirstSequence is the first sequence of an entity (1 if zero).
	FirstSequence int64
	// AdoptFirst accepts any sequence for the first event of an entity. Use it for a
	// store that starts in the middle of the history. Earlier events are then Stale.
	AdoptFirst bool
}

// Event is an event to apply.
type Event struct {
	// ID identifies the event within its source, and is the same on every delivery. Required.
	ID string
	// Source tells events with the same id apart. consumer.Record.EventKey returns both. Without a
	// source, the id must be unique in the scope.
	Source string
	// Entity is the object to which Sequence belongs, for example an order. If it is
	// empty, the event has no order, and is Applied or Duplicate.
	Entity   string
	Sequence int64
	// Topic, Partition, Offset and Generation tell where the event was read, and in which
	// generation of the group. They do not influence the outcome. "tidemark lines
	// --effects" uses them to show how far the effects of a partition reach.
	Topic      string
	Partition  int32
	Offset     int64
	Generation int64
	// TopicID is consumer.Record.TopicID. With it, the offset is not taken for one of a later topic
	// with the same name.
	TopicID string
}

// Store applies events. It may be used concurrently.
type Store struct {
	db sqlstore.Database
	o  Options
	// copies are offsets of duplicates that still have to be written to the database.
	// The pointer keeps Store comparable.
	copies *copies
}

// Open migrates the schema if it is out of date, and returns the store.
func Open(ctx context.Context, db *sql.DB, d Dialect, o Options) (*Store, error) {
	if _, err := Migrate(ctx, db, d); err != nil {
		return nil, err
	}
	if o.FirstSequence == 0 {
		o.FirstSequence = 1
	}
	return &Store{db: sqlstore.Database{DB: db, Dialect: d}, o: o, copies: &copies{}}, nil
}

// Apply applies an event within the user's transaction. See ApplyEvent.
func (s *Store) Apply(ctx context.Context, tx *sql.Tx, eventID, entity string, sequence int64) (Result, error) {
	return s.ApplyEvent(ctx, tx, Event{ID: eventID, Entity: entity, Sequence: sequence, Partition: -1, Offset: -1, Generation: -1})
}

// ApplyEvent applies an event within the user's transaction. Write the effect only if the
// outcome is Applied, and commit both with tx. After an error, roll tx back; PostgreSQL
// has aborted it already.
func (s *Store) ApplyEvent(ctx context.Context, tx *sql.Tx, e Event) (Result, error) {
	if e.ID == "" {
		return Result{}, errors.New("event without an id")
	}
	// Insert the inbox row first, so that two transactions with the same event wait for each other here.
	rowID, err := s.insert(ctx, tx, e)
	if err != nil {
		return Result{}, fmt.Errorf("inbox of event %s: %w", e.ID, err)
	}
	if rowID == "" {
		return s.known(ctx, tx, e)
	}
	e.ID = rowID
	if err := s.copies.writeOne(ctx, tx, s.o.Scope); err != nil {
		return Result{}, err
	}
	if e.Entity == "" {
		return Result{Outcome: Applied}, nil
	}
	moved, err := s.advance(ctx, tx, e)
	if err != nil {
		return Result{}, fmt.Errorf("version of entity %s: %w", e.Entity, err)
	}
	if moved {
		return Result{Outcome: Applied, Version: e.Sequence}, nil
	}
	return s.refuse(ctx, tx, e)
}

// known returns the result for an event that has a row in the inbox.
func (s *Store) known(ctx context.Context, tx *sql.Tx, e Event) (Result, error) {
	var entity string
	var sequence int64
	var at place
	err := tx.QueryRowContext(ctx, `SELECT entity, sequence, topic, topic_id, part, off FROM tidemark_inbox
		WHERE scope = $1 AND event_id IN ($2, $3) ORDER BY length(event_id) DESC LIMIT 1`,
		s.o.Scope, e.ID, SharedID(e.ID, e.Source)).
		Scan(&entity, &sequence, &at.topic, &at.topicID, &at.partition, &at.offset)
	if err != nil {
		return Result{}, fmt.Errorf("inbox of event %s: %w", e.ID, err)
	}
	if entity != e.Entity || sequence != e.Sequence {
		return Result{}, fmt.Errorf("%w: event %s is %s/%d in the inbox, not %s/%d", ErrConflict, e.ID, entity, sequence, e.Entity, e.Sequence)
	}
	here := place{topic: e.Topic, topicID: e.TopicID, partition: e.Partition, offset: e.Offset}
	if e.Topic != "" && e.Offset >= 0 && !here.same(at) {
		s.copies.add(here)
	}
	version, _, err := version(ctx, tx, s.o, e.Entity)
	return Result{Outcome: Duplicate, Version: version}, err
}

// advance moves the entity's version from the previous sequence to this one. It returns
// false if the entity is at another sequence.
func (s *Store) advance(ctx context.Context, tx *sql.Tx, e Event) (bool, error) {
	n, err := affected(tx.ExecContext(ctx, `UPDATE tidemark_entity SET sequence = $1, event_id = $2
		WHERE scope = $3 AND entity = $4 AND sequence = CAST($1 AS bigint) - 1`, e.Sequence, e.ID, s.o.Scope, e.Entity))
	if err != nil || n == 1 {
		return n == 1, err
	}
	if e.Sequence != s.o.FirstSequence && !s.o.AdoptFirst {
		return false, nil
	}
	n, err = affected(tx.ExecContext(ctx, `INSERT INTO tidemark_entity (scope, entity, sequence, event_id)
		VALUES ($1, $2, $3, $4) ON CONFLICT (scope, entity) DO NOTHING`, s.o.Scope, e.Entity, e.Sequence, e.ID))
	return n == 1, err
}

// refuse removes the inbox row and returns why the event cannot be applied.
func (s *Store) refuse(ctx context.Context, tx *sql.Tx, e Event) (Result, error) {
	if _, err := tx.ExecContext(ctx, `DELETE FROM tidemark_inbox WHERE scope = $1 AND event_id = $2`, s.o.Scope, e.ID); err != nil {
		return Result{}, err
	}
	v, _, err := version(ctx, tx, s.o, e.Entity)
	if err != nil {
		return Result{}, err
	}
	if e.Sequence > v {
		return Result{Outcome: Gap, Version: v}, nil
	}
	res := Result{Outcome: Stale, Version: v}
	err = tx.QueryRowContext(ctx, `SELECT event_id FROM tidemark_inbox WHERE scope = $1 AND entity = $2 AND sequence = $3`,
		s.o.Scope, e.Entity, e.Sequence).Scan(&res.Holder)
	if errors.Is(err, sql.ErrNoRows) {
		err = nil
	}
	return res, err
}

// Version returns the last sequence that was applied to an entity. ok is false if there
// is none.
func (s *Store) Version(ctx context.Context, entity string) (sequence int64, ok bool, err error) {
	err = s.db.Read(ctx, func(q sqlstore.Querier) (err error) {
		sequence, ok, err = version(ctx, q, s.o, entity)
		return err
	})
	return sequence, ok, err
}

func version(ctx context.Context, q sqlstore.Querier, o Options, entity string) (int64, bool, error) {
	if entity == "" {
		return 0, false, nil
	}
	var v int64
	err := q.QueryRowContext(ctx, `SELECT sequence FROM tidemark_entity WHERE scope = $1 AND entity = $2`, o.Scope, entity).Scan(&v)
	if errors.Is(err, sql.ErrNoRows) {
		return o.FirstSequence - 1, false, nil
	}
	return v, err == nil, err
}

// Reach is ReachOf for a topic whose id is not known.
func (s *Store) Reach(ctx context.Context, topic string, partition int32) (lowest, highest int64, ok bool, err error) {
	return s.ReachOf(ctx, topic, "", partition)
}

// ReachOf returns the lowest and the highest offset of a partition that have an effect in
// the store. ok is false if there are none. A new owner of the partition can compare them
// with its start position. If it starts above the highest offset, it may skip records. If
// it starts below, some records will come again. Rows with another topic id are left out.
func (s *Store) ReachOf(
	ctx context.Context, topic, topicID string, partition int32,
) (lowest, highest int64, ok bool, err error) {
	var low, high sql.NullInt64
	err = s.db.Scan(ctx, `SELECT min(off), max(off) FROM tidemark_inbox
		WHERE scope = $1 AND topic = $2 AND part = $3 AND off >= 0 AND (topic_id IN ('', $4) OR $4 = '')`,
		[]any{s.o.Scope, topic, partition, topicID}, &low, &high)
	return low.Int64, high.Int64, low.Valid && high.Valid, err
}

func affected(r sql.Result, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	return r.RowsAffected()
}
