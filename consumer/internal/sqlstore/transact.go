package sqlstore

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// Database runs the transactions that the library begins itself, whatever the server's defaults are.
type Database struct {
	DB      *sql.DB
	Dialect Dialect
}

// maxIdle is how long PostgreSQL waits for the next statement of a transaction that has no deadline.
const maxIdle = time.Minute

// limitTransaction sets the timeouts of one transaction, unless the server's are shorter. It also makes the commit
// survive a crash. The settings are local, because a pooler hands the session to others afterwards.
const limitTransaction = `SELECT set_config(name, setting, true) FROM (VALUES
	('idle_in_transaction_session_timeout', CAST($1 AS text)), ('statement_timeout', $2), ('synchronous_commit', 'local')) AS s (name, setting)
	WHERE CASE name WHEN 'synchronous_commit' THEN current_setting(name) = 'off'
		ELSE setting <> '0ms' AND CAST(current_setting(name) AS interval) NOT BETWEEN '1ms' AND CAST(setting AS interval) END`

// Write runs do in a transaction, and commits it unless do fails.
//
// PostgreSQL enforces the deadline of ctx too. Otherwise, if this machine died, the transaction would keep its locks
// until TCP noticed, which takes two hours by default.
//
// The isolation level is READ COMMITTED: the library relies on row locks, and a stricter level would only abort its
// transactions and those of the application.
func (d Database) Write(ctx context.Context, do func(Querier) error) error {
	var options sql.TxOptions
	if d.Dialect == Postgres {
		options.Isolation = sql.LevelReadCommitted
	}
	tx, err := d.DB.BeginTx(ctx, &options)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()
	if d.Dialect == Postgres {
		idleMs, statementMs := maxIdle.Milliseconds(), int64(0)
		if deadline, ok := ctx.Deadline(); ok {
			statementMs = min(max(time.Until(deadline).Milliseconds(), 0)+1, math.MaxInt32)
			idleMs = min(idleMs, statementMs)
		}
		if _, err := tx.ExecContext(ctx, limitTransaction, fmt.Sprint(idleMs, "ms"), fmt.Sprint(statementMs, "ms")); err != nil {
			return err
		}
	}
	if err := do(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// Read is Write for queries. On SQLite it begins no transaction, which might take the write lock.
func (d Database) Read(ctx context.Context, do func(Querier) error) error {
	if d.Dialect == SQLite {
		return do(d.DB)
	}
	return d.Write(ctx, do)
}

// Scan reads the first row of a query. It returns sql.ErrNoRows if there is none.
func (d Database) Scan(ctx context.Context, query string, args []any, into ...any) error {
	return d.Read(ctx, func(q Querier) error { return q.QueryRowContext(ctx, query, args...).Scan(into...) })
}

// Each calls scan for every row of a query.
func (d Database) Each(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) error {
	return d.Read(ctx, func(q Querier) error {
		rows, err := q.QueryContext(ctx, query, args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			if err := scan(rows); err != nil {
				return err
			}
		}
		return rows.Err()
	})
}

// Exec runs one statement in Write, and returns the number of rows that it has changed.
func (d Database) Exec(ctx context.Context, statement string, args ...any) (n int64, err error) {
	err = d.Write(ctx, func(q Querier) error {
		r, err := q.ExecContext(ctx, statement, args...)
		if err == nil {
			n, err = r.RowsAffected()
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// maxConflicts bounds the attempts of ExecAnywhere.
const maxConflicts = 100

// ExecAnywhere runs one statement on a database of unknown dialect. It cannot choose the isolation level, so it retries
// after a serialization failure.
func ExecAnywhere(ctx context.Context, db *sql.DB, statement string, args ...any) (err error) {
	for range maxConflicts {
		if _, err = db.ExecContext(ctx, statement, args...); !hasCode(err, "40001") {
			break
		}
	}
	return err
}

func hasCode(err error, sqlState string) bool {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pg.Code == sqlState
}
