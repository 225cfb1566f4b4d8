package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
)

// heldBy starts the owner of a lease that is held. The time at which the previous lease
// would have run out follows, and then who holds it.
const heldBy = "held/"

// Hold stops publishing in a scope until Release. New events stay in the table and are
// published then. It does not migrate the schema, so a tool can use it on the tables of
// another version.
//
// Hold takes the lease away from the publisher, whoever that is. The publisher notices with
// its next transaction. A request that it has sent before may still arrive until its lease
// would have run out, so a log stands still only after that.
func Hold(ctx context.Context, db *sql.DB, scope, by string) error {
	return sqlstore.ExecAnywhere(ctx, db, `INSERT INTO tidemark_outbox_publisher (scope, owner, expires_ms, boundary) VALUES ($1, $2, $3, '{}')
		ON CONFLICT (scope) DO UPDATE SET owner = $4 || CAST(tidemark_outbox_publisher.expires_ms AS text) || '/' || $5, expires_ms = $3
		WHERE substr(tidemark_outbox_publisher.owner, 1, 5) <> $4`, scope, heldBy+"0/"+by, int64(math.MaxInt64/2), heldBy, by)
}

// Release lets the next publisher begin. It returns false if nobody holds the scope.
func Release(ctx context.Context, db *sql.DB, scope string) (bool, error) {
	var owner string
	err := db.QueryRowContext(ctx, `SELECT coalesce(max(owner), '') FROM tidemark_outbox_publisher WHERE scope = $1`, scope).Scan(&owner)
	rest, held := strings.CutPrefix(owner, heldBy)
	if err != nil || !held {
		return false, err
	}
	text, _, _ := strings.Cut(rest, "/")
	expires, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return false, fmt.Errorf("owner %q of the outbox: %w", owner, err)
	}
	err = sqlstore.ExecAnywhere(ctx, db, `UPDATE tidemark_outbox_publisher SET owner = '', expires_ms = $1 WHERE scope = $2 AND owner = $3`, expires, scope, owner)
	return err == nil, err
}
