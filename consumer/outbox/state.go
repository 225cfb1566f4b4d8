package outbox

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"
)

// Lease tells who may publish in a scope. It is the zero value if nobody does.
type Lease struct {
	// Publisher names the host and the process whose lease has not run out.
	Publisher string
	// HeldBy is who has called Hold.
	HeldBy string
	// Held is true between Hold and Release.
	Held bool
}

// Lease returns who may publish now.
func (o *Outbox) Lease(ctx context.Context) (Lease, error) {
	var owner string
	err := o.db.Scan(ctx, `SELECT owner FROM tidemark_outbox_publisher WHERE scope = $1 AND expires_ms >= `+o.now(), []any{o.scope}, &owner)
	if errors.Is(err, sql.ErrNoRows) {
		return Lease{}, nil
	}
	if rest, held := strings.CutPrefix(owner, heldBy); held {
		_, by, _ := strings.Cut(rest, "/")
		return Lease{HeldBy: by, Held: true}, nil
	}
	return Lease{Publisher: owner}, err
}

// OldestWait returns how long ago the oldest row that is pending or sending was created, by the clock of the
// database. It is 0 if no row waits.
func (o *Outbox) OldestWait(ctx context.Context) (time.Duration, error) {
	var nowMs int64
	var createdMs sql.NullInt64
	err := o.db.Scan(ctx, `SELECT `+o.now()+`, min(created_ms) FROM tidemark_outbox
		WHERE scope = $1 AND status IN (0, 1)`, []any{o.scope}, &nowMs, &createdMs)
	if err != nil || !createdMs.Valid {
		return 0, err
	}
	return time.Duration(nowMs-min(max(createdMs.Int64, 0), nowMs)) * time.Millisecond, nil
}

// OtherScopes returns at most limit other scopes of the table that have pending rows.
func (o *Outbox) OtherScopes(ctx context.Context, limit int) (scopes []string, err error) {
	const query = `SELECT DISTINCT scope FROM tidemark_outbox WHERE status = 0 AND scope <> $1 ORDER BY scope LIMIT $2`
	err = o.db.Each(ctx, query, []any{o.scope, limit}, func(rows *sql.Rows) error {
		scopes = append(scopes, "")
		return rows.Scan(&scopes[len(scopes)-1])
	})
	if err != nil {
		return nil, err
	}
	return scopes, nil
}
