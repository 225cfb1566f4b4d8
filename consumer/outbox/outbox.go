package outbox

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
)

// Dialect is the kind of database.
type Dialect = sqlstore.Dialect

// Dialects.
const (
	SQLite   = sqlstore.SQLite
	Postgres = sqlstore.Postgres
)

//go:embed migrations
var migrations embed.FS

var schema = sqlstore.Schema{Table: "tidemark_outbox_schema", Files: migrations}

// Migrate brings the tables to the version of this program and returns that version. Open
// does this too.
func Migrate(ctx context.Context, db *sql.DB, d Dialect) (int, error) {
	return schema.Migrate(ctx, db, d)
}

// Status is the state of a row. Its number is stored in the database.
type Status int8

// Statuses.
const (
	Pending   Status = 0
	Sending   Status = 1 // may or may not be in the log
	Published Status = 2
	Poison    Status = 3 // refused by the cluster; later rows with the same key wait
	Skipped   Status = 4 // given up by an operator
)

// String returns the name of the status.
func (s Status) String() string {
	names := [...]string{"pending", "sending", "published", "poison", "skipped"}
	if s < 0 || int(s) >= len(names) {
		return fmt.Sprintf("status(%d)", int8(s))
	}
	return names[s]
}

// Message is one event to publish.
type Message struct {
	// ID is unique in the scope. The record carries it in the header
	// consumer.HeaderEventID.
	ID    string
	Topic string
	// Key selects the partition. Messages with the same topic and key are published in
	// the order of Add. Messages with a nil key have no order.
	Key, Value []byte
	Headers    []kgo.RecordHeader
}

// Outbox is the table of one scope. It may be used concurrently.
type Outbox struct {
	db    sqlstore.Database
	scope string
}

// Open migrates the schema if it is out of date, and returns the outbox of a scope. Every scope has its own
// publisher and its own order.
func Open(ctx context.Context, db *sql.DB, d Dialect, scope string) (*Outbox, error) {
	if _, err := Migrate(ctx, db, d); err != nil {
		return nil, err
	}
	return &Outbox{db: sqlstore.Database{DB: db, Dialect: d}, scope: scope}, nil
}

// ErrDuplicate means that the outbox already contains a message with this id.
var ErrDuplicate = errors.New("event id is in the outbox already")

// Add stores a message in the outbox. It is published if the user's transaction commits.
//
// Messages with the same key keep the order of Add only if their transactions do not
// overlap. That is guaranteed if every one of them also updates the row of the entity
// that the key identifies.
func (o *Outbox) Add(ctx context.Context, tx *sql.Tx, m Message) error {
	if m.ID == "" || m.Topic == "" {
		return errors.New("a message needs an id and a topic")
	}
	headers, err := json.Marshal(m.Headers)
	if err != nil {
		return err
	}
	valueNull := 0 // a null value is a tombstone, an empty one is not
	if m.Value == nil {
		valueNull = 1
	}
	r, err := tx.ExecContext(ctx, `INSERT INTO tidemark_outbox (scope, event_id, topic, lane, record_key, record_value, value_null, headers, created_ms)
		VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9) ON CONFLICT (scope, event_id) DO NOTHING`,
		o.scope, m.ID, m.Topic, lane(m.Topic, m.Key), m.Key, m.Value, valueNull, string(headers), time.Now().UnixMilli())
	if err != nil {
		return fmt.Errorf("outbox message %s: %w", m.ID, err)
	}
	if n, err := r.RowsAffected(); err != nil || n == 0 {
		return errors.Join(fmt.Errorf("outbox message %s: %w", m.ID, ErrDuplicate), err)
	}
	return nil
}

// lane returns a name for the messages that must stay in order, "" for messages without
// an order.
func lane(topic string, key []byte) string {
	if key == nil {
		return ""
	}
	if len(key) > 60 { // keep the index small
		sum := sha256.Sum256(key)
		key = sum[:]
	}
	return topic + "/" + base64.RawURLEncoding.EncodeToString(key)
}

// Row is a message and its state.
type Row struct {
	Position  int64
	Message   Message
	Status    Status
	Attempts  int
	Error     string
	Partition int32 // -1 until published
	Offset    int64 // -1 until published
	lane      string
	flaw      error // why the row is no message
}

const rowColumns = `position, event_id, topic, lane, record_key, record_value, value_null, headers, status, attempts, error, part, off`

func (o *Outbox) query(ctx context.Context, where string, args ...any) ([]Row, error) {
	var out []Row
	err := o.db.Each(ctx, "SELECT "+rowColumns+" FROM tidemark_outbox o WHERE "+where, args, func(rows *sql.Rows) error {
		var r Row
		var headers string
		var valueNull int
		m := &r.Message
		if err := rows.Scan(&r.Position, &m.ID, &m.Topic, &r.lane, &m.Key, &m.Value, &valueNull, &headers, &r.Status, &r.Attempts, &r.Error, &r.Partition, &r.Offset); err != nil {
			return err
		}
		if m.Headers, r.flaw = parseHeaders(headers); r.flaw == nil {
			r.flaw = m.check()
		}
		if r.lane != "" && m.Key == nil { // SQLite returns an empty blob as null
			m.Key = []byte{}
		}
		if valueNull == 0 && m.Value == nil {
			m.Value = []byte{}
		}
		out = append(out, r)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// Poisoned returns at most limit rows that the cluster has refused, the oldest first.
func (o *Outbox) Poisoned(ctx context.Context, limit int) ([]Row, error) {
	return o.query(ctx, "scope = $1 AND status = 3 ORDER BY position LIMIT $2", o.scope, limit)
}

// Find returns the row of an event.
func (o *Outbox) Find(ctx context.Context, id string) (Row, error) {
	rows, err := o.query(ctx, "scope = $1 AND event_id = $2", o.scope, id)
	if err == nil && len(rows) == 0 {
		err = sql.ErrNoRows
	}
	if err != nil {
		return Row{}, fmt.Errorf("outbox message %s: %w", id, err)
	}
	return rows[0], nil
}

// Retry lets the publisher try a poison row again. The later rows of its key follow.
func (o *Outbox) Retry(ctx context.Context, id string) error {
	return o.release(ctx, id, `UPDATE tidemark_outbox SET status = 0, attempts = 1 WHERE scope = $1 AND event_id = $2 AND status = 3`, o.scope, id)
}

// Skip gives a poison row up. It will not be published, and the later rows of its key
// continue. The row stays in the table with the reason.
func (o *Outbox) Skip(ctx context.Context, id, reason string) error {
	return o.release(ctx, id, `UPDATE tidemark_outbox SET status = 4, error = $1, closed_ms = $2 WHERE scope = $3 AND event_id = $4 AND status = 3`,
		reason, time.Now().UnixMilli(), o.scope, id)
}

func (o *Outbox) release(ctx context.Context, id, statement string, args ...any) error {
	n, err := o.db.Exec(ctx, statement, args...)
	if err == nil && n == 0 {
		return fmt.Errorf("outbox message %s is not poison", id)
	}
	return err
}

// Counts returns the number of rows by status.
func (o *Outbox) Counts(ctx context.Context) (map[Status]int64, error) {
	counts := map[Status]int64{}
	err := o.db.Each(ctx, `SELECT status, count(*) FROM tidemark_outbox WHERE scope = $1 GROUP BY status`, []any{o.scope}, func(rows *sql.Rows) error {
		var s Status
		var n int64
		err := rows.Scan(&s, &n)
		counts[s] = n
		return err
	})
	if err != nil {
		return nil, err
	}
	return counts, nil
}

// pruneStatement walks the primary key from the oldest row. Rows that were both created and closed since $2 count toward
// the limit too, which ends the walk: the rows after them are newer still. So it needs no index on closed_ms.
const pruneStatement = `DELETE FROM tidemark_outbox WHERE position IN (SELECT position FROM
	(SELECT position, closed_ms FROM tidemark_outbox
		WHERE scope = $1 AND status IN (2, 4) AND closed_ms < $2 OR created_ms >= $2 AND closed_ms >= $2
		ORDER BY position LIMIT $3) AS oldest
	WHERE closed_ms < $2)`

// Prune deletes at most limit rows that were published or skipped before a time, the oldest first. Their
// ids may then be used again.
func (o *Outbox) Prune(ctx context.Context, before time.Time, limit int) (int64, error) {
	return o.db.Exec(ctx, pruneStatement, o.scope, before.UnixMilli(), limit)
}
