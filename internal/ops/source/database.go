package source

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/client/ledger"
)

// outboxQuery reads the table of consumer/outbox. Rows that were not sent yet (status 0)
// are no part of the ledger.
const outboxQuery = `SELECT event_id AS id, topic, part AS "partition", off AS "offset", closed_ms AS at_ms,
	CASE status WHEN 2 THEN 'acked' WHEN 1 THEN 'unknown' ELSE 'rejected' END AS outcome
	FROM tidemark_outbox WHERE status <> 0 AND ($1 = '' OR topic = $1)`

// inboxQuery reads the table of consumer/effect. It leaves out the entities, because the
// inbox itself makes sure of their order, and the rows come in no order.
const inboxQuery = `SELECT event_id AS id, topic, part AS "partition", off AS "offset", applied_ms AS at_ms
	FROM tidemark_inbox WHERE scope = $2 AND ($1 = '' OR topic = $1)`

func readDatabase(ctx context.Context, at Place, o LedgerOptions, each Each) error {
	db, err := sql.Open(at.Driver, at.Name)
	if err != nil {
		return err
	}
	defer db.Close()
	query, args, err := o.statement(ctx, db)
	if err != nil {
		return err
	}
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return err
	}
	defer rows.Close()
	return eachRow(rows, each)
}

// statement returns the query and its arguments. In a query for effects, $1 is the group, as
// in OpenEffects, so that the same query serves both.
func (o LedgerOptions) statement(ctx context.Context, db *sql.DB) (query string, args []any, err error) {
	name, value := "topic", o.Topic
	if o.Owner == Consumer {
		name, value = "group", o.Group
	}
	switch {
	case o.Query == "" && o.Owner == Sender:
		return outboxQuery, []any{o.Topic}, nil
	case o.Query == "":
		if o.Group == "" {
			o.Group, err = onlyGroup(ctx, db)
		}
		return inboxQuery, []any{o.Topic, o.Group}, err
	case !strings.Contains(o.Query, "$1"): // PostgreSQL refuses arguments that are not used
		return o.Query, nil, nil
	case value == "":
		return "", nil, fmt.Errorf("$1 in the query stands for the %s: name exactly one with --%s", name, name)
	}
	return o.Query, []any{value}, nil
}

// onlyGroup returns the group whose effects the inbox has. Each group applies every event
// once, so the effects of two groups would look like second effects.
func onlyGroup(ctx context.Context, db *sql.DB) (string, error) {
	var first, last string
	err := db.QueryRowContext(ctx, `SELECT coalesce(min(scope), ''), coalesce(max(scope), '') FROM tidemark_inbox`).Scan(&first, &last)
	if err == nil && first != last {
		err = fmt.Errorf("the inbox has effects of several groups, for example %s and %s: name one with --group", first, last)
	}
	return first, err
}

func eachRow(rows *sql.Rows, each Each) error {
	names, err := rows.Columns()
	if err != nil {
		return err
	}
	texts, numbers := make([]sql.NullString, len(names)), make([]sql.NullInt64, len(names))
	into := make([]any, len(names))
	for i, name := range names {
		names[i] = strings.ToLower(name)
		switch names[i] {
		case "id", "topic", "outcome", "entity":
			into[i] = &texts[i]
		case "partition", "offset", "seq", "at_ms":
			into[i] = &numbers[i]
		default:
			into[i] = new(any)
		}
	}
	if !slices.Contains(names, "id") {
		return fmt.Errorf("the query has no column id, only %s", strings.Join(names, ", "))
	}
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return err
		}
		e := ledger.Blank()
		for i, name := range names {
			setText(&e, name, texts[i])
			setNumber(&e, name, numbers[i])
		}
		if err := each(&e); err != nil {
			return err
		}
	}
	return rows.Err()
}

func setText(e *ledger.Entry, column string, v sql.NullString) {
	switch column {
	case "id":
		e.ID = v.String
	case "topic":
		e.Topic = v.String
	case "outcome":
		e.Outcome = v.String
	case "entity":
		e.Entity = v.String
	}
}

func setNumber(e *ledger.Entry, column string, v sql.NullInt64) {
	if !v.Valid {
		return
	}
	switch column {
	case "partition":
		e.Partition = int32(v.Int64)
	case "offset":
		e.Offset = v.Int64
	case "seq":
		e.Seq = v.Int64
	case "at_ms":
		e.AtMs = v.Int64
	}
}
