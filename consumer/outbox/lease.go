package outbox

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
)

func newOwner() string {
	b := make([]byte, 8)
	_, _ = rand.Read(b)
	host, _ := os.Hostname()
	return fmt.Sprintf("%s/%d/%s", host, os.Getpid(), hex.EncodeToString(b))
}

// now returns an SQL expression for the database's clock in Unix milliseconds. The clocks
// of the publishers' machines may differ, so leases do not use them.
func (o *Outbox) now() string {
	if o.db.Dialect == Postgres {
		return "cast(extract(epoch from clock_timestamp()) * 1000 AS bigint)"
	}
	return "cast((julianday('now') - 2440587.5) * 86400000 AS integer)"
}

// call gives do one lease to finish its work on the database. All of the publisher's statements run in it. The lease
// has run out by then, so waiting any longer is useless.
func (p *Publisher) call(ctx context.Context, purpose string, do func(context.Context) error) error {
	deadline := time.Now().Add(p.o.Lease)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	switch err := do(ctx); {
	case err == nil:
		return nil
	case time.Now().Before(deadline):
		return fmt.Errorf("%s: %w", purpose, err)
	default:
		return fmt.Errorf("%s: the database did not respond within %v; it may be unreachable, or a row may be locked: %w", purpose, p.o.Lease, err)
	}
}

// change runs do in a transaction that also renews the lease and stores the ends. do may be nil.
func (p *Publisher) change(ctx context.Context, purpose string, b ends, do func(context.Context, sqlstore.Querier) error) error {
	return p.call(ctx, purpose, func(ctx context.Context) error {
		return p.box.db.Write(ctx, func(q sqlstore.Querier) error {
			// The lease comes first, so that a publisher without it locks no row.
			if err := p.renew(ctx, q, b); err != nil || do == nil {
				return err
			}
			return do(ctx, q)
		})
	})
}

// acquire takes the lease if it is free, and returns whether it did.
//
// The lease is a row with an owner and an expiry time. Only its owner may publish. The
// owner renews it in every transaction that changes rows, so a publisher that has lost
// the lease can change nothing. When the lease has run out, its owner is dead, or can no
// longer reach a broker with an old request; see sender.
func (p *Publisher) acquire(ctx context.Context) (bool, error) {
	now := p.box.now()
	// ON CONFLICT locks the row even if it changes nothing. NOT EXISTS keeps a standby out of the active publisher's way.
	statement := `INSERT INTO tidemark_outbox_publisher (scope, owner, expires_ms, boundary) SELECT $1, $2, ` + now + ` + $3, '{}'
		WHERE NOT EXISTS (SELECT 1 FROM tidemark_outbox_publisher WHERE scope = $1 AND expires_ms >= ` + now + `)
		ON CONFLICT (scope) DO UPDATE SET owner = $2, expires_ms = ` + now + ` + $3 WHERE tidemark_outbox_publisher.expires_ms < ` + now + `
		RETURNING expires_ms`
	err := p.call(ctx, "acquire the lease", func(ctx context.Context) error {
		return p.box.db.Write(ctx, func(q sqlstore.Querier) error {
			return q.QueryRowContext(ctx, statement, p.box.scope, p.owner, p.o.Lease.Milliseconds()).Scan(&p.expiresMs)
		})
	})
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}

// renew extends the lease and stores the ends. It fails if another publisher has taken
// the lease.
//
// It also fails if the database has lost the last renewal, as in a failover to an asynchronous replica. Published rows
// may then be Sending again, and only recover settles those.
func (p *Publisher) renew(ctx context.Context, q sqlstore.Querier, b ends) error {
	text, err := json.Marshal(b)
	if err != nil {
		return err
	}
	now, before := p.box.now(), time.Now()
	err = q.QueryRowContext(ctx, `UPDATE tidemark_outbox_publisher SET expires_ms = `+now+` + $1, boundary = $2
		WHERE scope = $3 AND owner = $4 AND expires_ms = $5 AND expires_ms >= `+now+` RETURNING expires_ms`,
		p.o.Lease.Milliseconds(), string(text), p.box.scope, p.owner, p.expiresMs).Scan(&p.expiresMs)
	if errors.Is(err, sql.ErrNoRows) {
		return errors.New("the lease is lost")
	}
	if err == nil {
		p.renewed = before
	}
	return err
}

// resign frees the lease. It is called when no row is in status Sending.
func (p *Publisher) resign(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, p.o.Lease/2)
	defer cancel()
	_, err := p.box.db.Exec(ctx, `UPDATE tidemark_outbox_publisher SET expires_ms = 0 WHERE scope = $1 AND owner = $2`, p.box.scope, p.owner)
	return err
}

// ends contains an offset for each partition. All records of the current round are at or
// above it.
type ends map[string]map[int32]int64

// claimed is the key under which ends stores the time of the claim, in Unix milliseconds,
// as if it were partition 0 of a topic. No topic has an empty name.
const claimed = ""

func (b ends) advance(topic string, partition int32, next int64) {
	if b[topic] == nil {
		b[topic] = map[int32]int64{}
	}
	b[topic][partition] = max(b[topic][partition], next)
}

// list adds the log ends of those topics that b does not contain.
//
// Some topics do not exist, or we may not describe them. Then we may not write to them
// either, because Kafka lets everybody describe a topic who may write to it. Such a topic
// gets no entry and is tried again next time. Its rows are refused when they are sent,
// and the other topics do not have to wait.
func (b ends) list(ctx context.Context, cl *sender, topics map[string]bool) error {
	var missing []string
	for topic := range topics {
		if b[topic] == nil {
			missing = append(missing, topic)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	logs, err := logbounds.Read(ctx, cl, missing...)
	if err != nil {
		return err
	}
	return each(logs.HighWatermark, func(o kadm.ListedOffset) error {
		b.advance(o.Topic, o.Partition, o.Offset)
		return nil
	})
}

// each calls f for every offset that could be listed. It skips topics that cannot be
// written to; see list.
func each(listed kadm.ListedOffsets, f func(kadm.ListedOffset) error) error {
	var failed error
	listed.Each(func(o kadm.ListedOffset) {
		switch {
		case failed != nil || errors.Is(o.Err, kerr.UnknownTopicOrPartition) || errors.Is(o.Err, kerr.TopicAuthorizationFailed):
		case o.Err != nil:
			failed = fmt.Errorf("bounds of %s/%d: %w", o.Topic, o.Partition, o.Err)
		default:
			failed = f(o)
		}
	})
	return failed
}

// claim takes the next round. In one transaction it renews the lease, stores the ends
// from which the rows can be found again, and marks the rows as Sending. Nothing is sent
// before that transaction is committed.
func (p *Publisher) claim(ctx context.Context, cl *sender, b ends) ([]Row, error) {
	var round []Row
	if err := p.call(ctx, "read the pending rows", func(ctx context.Context) (err error) {
		round, err = p.next(ctx)
		return err
	}); err != nil {
		return nil, err
	}
	if void, err := p.setAside(ctx, round); err != nil {
		return nil, err
	} else if void {
		round = nil
	}
	if len(round) == 0 && time.Since(p.renewed) < p.o.Lease/4 {
		return nil, nil
	}
	if time.Since(p.listed) > p.o.Lease {
		// Others write to the topics too. With old ends, the search after a crash would
		// read all of their records. Nothing is being sent now, so all ends may be
		// replaced.
		clear(b)
		p.listed = time.Now()
	}
	topics := map[string]bool{}
	for _, r := range round {
		topics[r.Message.Topic] = true
	}
	if err := b.list(ctx, cl, topics); err != nil {
		return nil, err
	}
	b.advance(claimed, 0, time.Now().UnixMilli())
	return round, p.change(ctx, "claim a round", b, func(ctx context.Context, q sqlstore.Querier) error {
		return p.box.setStatus(ctx, q, round, Pending, Sending)
	})
}

// maxPaused bounds the arguments of a query.
const maxPaused = 100

// next reads the rows of the next round. It reads only their sizes first, so that it does
// not load many large messages when only a few fit. Topics that refused a row a moment ago
// are left out, so that the rows of others go on.
func (p *Publisher) next(ctx context.Context) ([]Row, error) {
	args, paused := []any{p.box.scope}, ""
	for topic, until := range p.paused {
		if time.Now().After(until) {
			delete(p.paused, topic)
		} else if len(args) < maxPaused {
			args = append(args, topic)
			paused += fmt.Sprintf(" AND topic <> $%d", len(args))
		}
	}
	query := `SELECT position, attempts, coalesce(length(record_key), 0) + coalesce(length(record_value), 0) + length(headers) + 100
		FROM tidemark_outbox o WHERE scope = $1 AND status = 0 AND (lane = '' OR NOT EXISTS
		(SELECT 1 FROM tidemark_outbox h WHERE h.scope = o.scope AND h.lane = o.lane AND h.status = 3))` + paused + `
		ORDER BY position LIMIT ` + strconv.Itoa(p.o.RoundRows)
	var round []int64
	size, closed := 0, false
	err := p.box.db.Each(ctx, query, args, func(rows *sql.Rows) error {
		var position int64
		var attempts, n int
		if err := rows.Scan(&position, &attempts, &n); err != nil || closed {
			return err
		}
		size += n
		// A row that was refused before is sent alone, and so is one that is too large
		// for a round.
		if closed = attempts > 0 || size > p.o.RoundBytes; !closed || len(round) == 0 {
			round = append(round, position)
		}
		return nil
	})
	if err != nil || len(round) == 0 {
		return nil, err
	}
	table, args := p.box.table(nil, round)
	return p.box.query(ctx, "position IN (SELECT column1 FROM "+table+") ORDER BY position", args...)
}

// table returns the SQL for a table v of numbers, with column1, column2 and so on, and appends its arguments. One
// statement for hundreds of rows is much faster than one for each, because the database may be on another machine.
//
// For PostgreSQL the text is the same in every round. A driver may prepare each text, and the server keeps them all.
func (o *Outbox) table(args []any, columns ...[]int64) (string, []any) {
	var parts, names []string
	if o.db.Dialect == Postgres {
		for i, column := range columns {
			args = append(args, "{"+list(column)+"}")
			parts = append(parts, fmt.Sprintf("CAST($%d AS bigint[])", len(args)))
			names = append(names, fmt.Sprint("column", i+1))
		}
		return "unnest(" + strings.Join(parts, ", ") + ") AS v (" + strings.Join(names, ", ") + ")", args
	}
	row := make([]int64, len(columns))
	for i := range columns[0] {
		for j, column := range columns {
			row[j] = column[i]
		}
		parts = append(parts, list(row))
	}
	return "(VALUES (" + strings.Join(parts, "),(") + ")) AS v", args
}

// list joins numbers with commas.
func list(numbers []int64) string {
	out := make([]byte, 0, 12*len(numbers))
	for i, n := range numbers {
		if i > 0 {
			out = append(out, ',')
		}
		out = strconv.AppendInt(out, n, 10)
	}
	return string(out)
}

// setStatus changes the status of those rows that have the status from.
func (o *Outbox) setStatus(ctx context.Context, q sqlstore.Querier, rows []Row, from, to Status) error {
	if len(rows) == 0 {
		return nil
	}
	positions := make([]int64, len(rows))
	for i, r := range rows {
		positions[i] = r.Position
	}
	table, args := o.table([]any{int8(to), int8(from)}, positions)
	_, err := q.ExecContext(ctx, `UPDATE tidemark_outbox SET status = $1 WHERE status = $2 AND position IN (SELECT column1 FROM `+table+`)`, args...)
	return err
}

// place is a row and its record in the log.
type place struct {
	row    Row
	record *kgo.Record
}

// published marks rows as published and stores their offsets, in one statement.
func (o *Outbox) published(ctx context.Context, q sqlstore.Querier, places []place) error {
	if len(places) == 0 {
		return nil
	}
	var positions, partitions, offsets []int64
	for _, p := range places {
		positions = append(positions, p.row.Position)
		partitions = append(partitions, int64(p.record.Partition))
		offsets = append(offsets, p.record.Offset)
	}
	table, args := o.table([]any{time.Now().UnixMilli()}, positions, partitions, offsets)
	_, err := q.ExecContext(ctx, `UPDATE tidemark_outbox SET status = 2, part = v.column2, off = v.column3, error = '', closed_ms = $1
		FROM `+table+` WHERE position = v.column1 AND status = 1`, args...)
	return err
}
