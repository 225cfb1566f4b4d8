package outbox

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/tidemark-io/tidemark/consumer/internal/sqlstore"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// postgresTests run on an empty outbox, whose database has the URL.
var postgresTests = []struct {
	name string
	run  func(b *bench, pg *testkit.Postgres, url string)
}{
	{"StandbyTakesOverFromADeadMachine", testDeadMachine},
	{"SilentConnectionsAreReplaced", testSilentConnections},
	{"StandbyLocksNothing", testStandbyLocksNothing},
	{"Restricted", testRestricted},
	{"ServerDefaultsDoNotApply", testServerDefaults},
	{"HoldSurvivesASerializationFailure", testSerializableHold},
	{"RoundsShareTheirStatements", testRoundsShareStatements},
	{"PruneReadsOnlyOldRows", testPruneReadsOnlyOldRows},
	{"EachSchemaHasItsOwnTables", testOwnSchema},
}

// through returns the same outbox and cluster, reached through another pool.
func (b *bench) through(db *sql.DB, err error) *bench {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { db.Close() })
	other := *b
	if other.Outbox, err = Open(b.t.Context(), db, Postgres, "shop"); err != nil {
		b.t.Fatal(err)
	}
	return &other
}

func (b *bench) exec(statement string) {
	b.t.Helper()
	if _, err := b.db.DB.ExecContext(b.t.Context(), statement); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) count(query string) (n int) {
	b.t.Helper()
	if err := b.db.DB.QueryRowContext(b.t.Context(), query).Scan(&n); err != nil {
		b.t.Fatal(err)
	}
	return n
}

// start runs a publisher until the test ends.
func (b *bench) start(p *Publisher) {
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(b.t.Context()) })
	b.t.Cleanup(running.Wait)
}

func (b *bench) awaitPublished(id string) {
	b.t.Helper()
	testkit.Until(b.t, id+" to be published", func() bool {
		r, err := b.Find(b.t.Context(), id)
		return err == nil && r.Status == Published
	})
}

// network can silence connections, as when a machine loses power: they carry nothing more, and are not closed.
type network struct {
	t *testing.T
	// cuts silences the connections that were made before it grew.
	cuts atomic.Int32
	// dieAtCommit silences all connections for good, just before the next COMMIT.
	dieAtCommit, dead atomic.Bool
}

func (n *network) open(url string) (*sql.DB, error) {
	c, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	c.DialFunc = func(ctx context.Context, kind, address string) (net.Conn, error) {
		if n.dead.Load() {
			return nil, errors.New("the machine is dead")
		}
		conn, err := new(net.Dialer).DialContext(ctx, kind, address)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(n.t.Context(), func() { conn.Close() })
		return &silenceable{conn, n, n.cuts.Load()}, nil
	}
	return stdlib.OpenDB(*c), nil
}

type silenceable struct {
	net.Conn
	n    *network
	cuts int32
}

func (c *silenceable) silent() bool { return c.n.dead.Load() || c.n.cuts.Load() > c.cuts }

func (c *silenceable) Write(p []byte) (int, error) {
	if c.n.dieAtCommit.Load() && bytes.Contains(p, []byte("commit\x00")) && p[0] == 'Q' {
		c.n.dead.Store(true)
	}
	if c.silent() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *silenceable) Close() error {
	if c.silent() {
		return nil
	}
	return c.Conn.Close()
}

func testDeadMachine(b *bench, _ *testkit.Postgres, url string) {
	n := &network{t: b.t}
	first := b.through(n.open(url))
	b.add(order("a", 1))
	p := first.publisher()
	cl, from, round := first.claimed(p)
	results := p.send(b.t.Context(), cl, round)
	n.dieAtCommit.Store(true)
	testkit.Until(b.t, "the publisher to die with the lease row locked", func() bool {
		p.o.Lease = time.Second
		if err := p.settle(b.t.Context(), from, results); err == nil {
			b.t.Fatal("the commit has reached the database")
		}
		if n.dead.Load() {
			return true
		}
		// The machine was too slow to get that far within the lease.
		p.expiresMs = int64(b.count("SELECT expires_ms FROM tidemark_outbox_publisher"))
		return false
	})
	b.add(order("a", 2))
	// The stored lease is the long one of claimed. Ending it needs the lock, as the standby does.
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	if _, err := b.db.DB.ExecContext(ctx, "UPDATE tidemark_outbox_publisher SET expires_ms = 0"); err != nil {
		b.t.Fatalf("the dead publisher keeps its lock: %v", err)
	}
	b.run(1, 0)
	b.check([]string{"a"}, 2)
}

func testSilentConnections(b *bench, _ *testkit.Postgres, url string) {
	n, logged := &network{t: b.t}, &rig.Output{}
	p := b.through(n.open(url)).publisher()
	p.o.Lease, p.o.Logger = 2*time.Second, slog.New(slog.NewTextHandler(logged, nil))
	b.start(p)
	b.add(order("a", 1))
	b.awaitPublished("a/1")
	n.cuts.Add(1)
	b.add(order("a", 2))
	b.awaitPublished("a/2")
	if text := logged.Tail(100); !strings.Contains(text, "the database did not respond within 2s") {
		b.t.Errorf("the log does not say why the publisher hung: %s", text)
	}
}

// A standby that dies while it asks for the lease must not stop the active publisher.
func testStandbyLocksNothing(b *bench, _ *testkit.Postgres, _ string) {
	b.add(order("a", 1))
	b.claimed(b.publisher())
	const lockedBy = "SELECT CAST(CAST(xmax AS text) AS bigint) FROM tidemark_outbox_publisher"
	before := b.count(lockedBy)
	standby := b.publisher()
	standby.o.Lease = time.Hour
	if held, err := standby.acquire(b.t.Context()); held || err != nil || b.count(lockedBy) != before {
		b.t.Errorf("held %v, error %v, locked by %d and before by %d", held, err, b.count(lockedBy), before)
	}
}

func testRestricted(b *bench, pg *testkit.Postgres, url string) {
	url = pg.Restricted(b.t, url)
	for i := range 2 { // the second pool meets what the first has left in the session
		b := b.through(sqlstore.OpenPostgres(url))
		b.add(order("a", i+1), order("b", i+1))
		b.run(2, 0)
		if n, err := b.Prune(b.t.Context(), time.Now().Add(time.Hour), 10); n != 2 || err != nil {
			b.t.Errorf("pruned %d, %v", n, err)
		}
		if b.count("SELECT count(*) FROM pg_settings WHERE name LIKE '%timeout' AND source = 'session'")+b.count("SELECT count(*) FROM pg_prepared_statements") > 0 {
			b.t.Error("a timeout or a prepared statement stays in the pooler's session")
		}
	}
	b.check([]string{"a", "b"}, 2)

	b.exec("DROP TABLE tidemark_outbox_schema")
	db, err := sqlstore.OpenPostgres(url)
	if err != nil {
		b.t.Fatal(err)
	}
	defer db.Close()
	if _, err := Open(b.t.Context(), db, Postgres, "shop"); err == nil || !strings.Contains(err.Error(), "tidemark outbox init") {
		b.t.Errorf("a role that cannot migrate: %v", err)
	}
}

func testServerDefaults(b *bench, _ *testkit.Postgres, url string) {
	b.exec("CREATE TABLE seen (settings text)")
	b.exec(`CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen VALUES (concat_ws(', ',
		current_setting('transaction_isolation'), current_setting('synchronous_commit'), current_setting('statement_timeout'))); RETURN NULL; END $$`)
	b.exec("CREATE TRIGGER note AFTER UPDATE ON tidemark_outbox EXECUTE FUNCTION note()")
	b.add(order("a", 1))
	b.lease = time.Hour
	b.through(sqlstore.OpenPostgres(url+"&default_transaction_isolation=serializable&synchronous_commit=off&statement_timeout=2min")).run(1, 0)
	var seen string
	err := b.db.DB.QueryRow("SELECT string_agg(DISTINCT settings, '; ') FROM seen").Scan(&seen)
	if want := "read committed, local, 2min"; err != nil || seen != want { // only the shorter timeout stays
		b.t.Errorf("the publisher's transactions have %q, want %q: %v", seen, want, err)
	}
}

func testSerializableHold(b *bench, _ *testkit.Postgres, url string) {
	b.add(order("a", 1))
	b.claimed(b.publisher())
	strict := b.through(sqlstore.OpenPostgres(url + "&default_transaction_isolation=serializable"))
	held := make(chan error, 1)
	err := b.db.Write(b.t.Context(), func(renewal sqlstore.Querier) error {
		_, err := renewal.ExecContext(b.t.Context(), "UPDATE tidemark_outbox_publisher SET expires_ms = expires_ms + 1")
		go func() { held <- Hold(b.t.Context(), strict.db.DB, "shop", "a test") }()
		testkit.Until(b.t, "Hold to wait for the row", func() bool { return b.count("SELECT count(*) FROM pg_locks WHERE NOT granted") > 0 })
		return err
	})
	if err := errors.Join(err, <-held); err != nil {
		b.t.Error(err)
	}
}

// An application's own pool may prepare every statement, and the server keeps each.
func testRoundsShareStatements(b *bench, _ *testkit.Postgres, url string) {
	own := b.through(sql.Open("pgx", url))
	own.db.DB.SetMaxOpenConns(1)
	p := own.publisher()
	b.add(order("a", 0))
	cl, from, round := own.claimed(p)
	var prepared []int
	for i := range 3 {
		err := p.settle(b.t.Context(), from, p.send(b.t.Context(), cl, round))
		prepared = append(prepared, own.count("SELECT count(*) FROM pg_prepared_statements"))
		if b.add(order("a", i+1)); err == nil {
			round, err = p.claim(b.t.Context(), cl, from)
		}
		if err != nil {
			b.t.Fatal(err)
		}
	}
	if prepared[2] != prepared[0] {
		b.t.Errorf("prepared statements after each round: %v", prepared)
	}
}

func testPruneReadsOnlyOldRows(b *bench, _ *testkit.Postgres, _ string) {
	// Row n was created and published at the time n. The first was poison for a long time.
	b.exec(`INSERT INTO tidemark_outbox (scope, event_id, topic, lane, value_null, headers, status, created_ms, closed_ms)
		SELECT 'shop', n, 'orders', '', 1, '{}', 2, n, CASE n WHEN 1 THEN 9999 ELSE n END FROM generate_series(1, 10000) n`)
	b.exec("ANALYZE")
	for _, want := range []int64{10, 10, 3, 0} {
		if n, err := b.Prune(b.t.Context(), time.UnixMilli(25), 10); n != want || err != nil {
			b.t.Errorf("pruned %d, want %d: %v", n, want, err)
		}
	}
	var plan string
	explain := "EXPLAIN (ANALYZE, FORMAT JSON) " + strings.NewReplacer("$1", "'shop'", "$2", "25", "$3", "10").Replace(pruneStatement)
	if err := b.db.DB.QueryRow(explain).Scan(&plan); err != nil {
		b.t.Fatal(err)
	}
	read := 0
	for _, m := range regexp.MustCompile(`"(?:Actual Rows|Rows Removed by Filter)": (\d+)`).FindAllStringSubmatch(plan, -1) {
		n, _ := strconv.Atoi(m[1])
		read += n
	}
	if read == 0 || read > 100 {
		b.t.Errorf("the plan handles %d rows: %s", read, plan)
	}
}

func testOwnSchema(b *bench, _ *testkit.Postgres, url string) {
	b.exec("CREATE SCHEMA tenant")
	b.through(sqlstore.OpenPostgres(url + "&search_path=tenant,public")).add(order("a", 1))
	if got := fmt.Sprint(b.count("SELECT count(*) FROM tenant.tidemark_outbox"), b.count("SELECT count(*) FROM public.tidemark_outbox")); got != "1 0" {
		b.t.Errorf("rows of the tenant and of public: %s", got)
	}
}
