package effect_test

import (
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/consumer/effect"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// withoutSource applies an event as release 0.2.0 and its manual do, and reports whether it was new.
func withoutSource(t *testing.T, db *sql.DB, id string) bool {
	t.Helper()
	r, err := db.Exec(`INSERT INTO tidemark_inbox (scope, event_id, entity, sequence, topic, part, off, generation, applied_ms)
		VALUES ('', $1, '', 0, 'orders', 0, 0, 0, 1) ON CONFLICT (scope, event_id) DO NOTHING`, id)
	if err != nil {
		t.Error(err)
		return false
	}
	n, _ := r.RowsAffected()
	return n == 1
}

func wantOutcome(t *testing.T, db *sql.DB, s *effect.Store, e effect.Event, want effect.Outcome) {
	t.Helper()
	if res, err := apply(t.Context(), db, s, e); err != nil || res.Outcome != want {
		t.Errorf("%+v: %v, %v; want %v", e, res, err, want)
	}
}

func execute(t *testing.T, db *sql.DB, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		if _, err := db.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
}

func testSourcesShareAnID(t *testing.T, d effect.Dialect, db *sql.DB) {
	s := open(t, db, d, effect.Options{})
	ledger(t, db, d)
	shop := effect.Event{ID: "1", Source: "/shop", Topic: "orders", Entity: "a", Sequence: 1}
	app := effect.Event{ID: "1", Source: "/app", Topic: "orders", Entity: "b", Sequence: 2}
	wantOutcome(t, db, s, shop, effect.Applied)
	wantOutcome(t, db, s, app, effect.Gap) // which must not remove the row of the other
	app.Sequence = 1
	wantOutcome(t, db, s, app, effect.Applied)
	for _, topic := range []string{"orders", "orders-v2"} {
		shop.Topic = topic
		app.Topic = topic
		wantOutcome(t, db, s, shop, effect.Duplicate)
		wantOutcome(t, db, s, app, effect.Duplicate)
	}
	execute(t, db, "UPDATE tidemark_inbox SET applied_ms = 1 WHERE source = '/shop'")
	if n, err := s.Prune(t.Context(), time.UnixMilli(2), 10); n != 1 || err != nil {
		t.Fatal(n, err)
	}
	wantOutcome(t, db, s, app, effect.Duplicate)
}

func testUpgradeAppliesNothingTwice(t *testing.T, d effect.Dialect, db *sql.DB) {
	open(t, db, d, effect.Options{})
	execute(t, db, "ALTER TABLE tidemark_inbox DROP COLUMN source", "ALTER TABLE tidemark_inbox DROP COLUMN topic_id",
		"ALTER TABLE tidemark_closed DROP COLUMN topic_id")
	withoutSource(t, db, "before")
	s := open(t, db, d, effect.Options{})
	ledger(t, db, d)
	if version, err := effect.Migrate(t.Context(), db, d); version != 3 || err != nil {
		t.Errorf("version %d, %v: release 0.2.0 opens only 3", version, err)
	}
	wantOutcome(t, db, s, effect.Event{ID: "before", Source: "/shop"}, effect.Duplicate)
	wantOutcome(t, db, s, effect.Event{ID: "after", Source: "/shop"}, effect.Applied)
	wantOutcome(t, db, s, effect.Event{ID: "after"}, effect.Duplicate)
	if withoutSource(t, db, "after") {
		t.Error("an older worker applies the event of a newer one again")
	}
	var applied atomic.Int64
	var workers sync.WaitGroup
	for i := range 10 {
		id := fmt.Sprint(i)
		workers.Go(func() {
			if withoutSource(t, db, id) {
				applied.Add(1)
			}
		})
		workers.Go(func() { countApplied(t, db, s, effect.Event{ID: id, Source: "/shop"}, &applied) })
	}
	workers.Wait()
	if applied.Load() != 10 {
		t.Errorf("older and newer workers side by side have applied %d of 10 events", applied.Load())
	}
}

func countApplied(t *testing.T, db *sql.DB, s *effect.Store, e effect.Event, applied *atomic.Int64) {
	res, err := apply(t.Context(), db, s, e)
	for effect.Retryable(err) {
		res, err = apply(t.Context(), db, s, e)
	}
	if err != nil {
		t.Error(err)
	}
	if res.Outcome == effect.Applied {
		applied.Add(1)
	}
}

// testSourcesRaceForAnID lets an event wait for the open transaction of another with its id.
func testSourcesRaceForAnID(t *testing.T, d effect.Dialect, db *sql.DB) {
	s := open(t, db, d, effect.Options{})
	ledger(t, db, d)
	tx, err := db.Begin()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.ApplyEvent(t.Context(), tx, effect.Event{ID: "1", Source: "/shop"}); err != nil {
		t.Fatal(err)
	}
	var applied atomic.Int64
	var workers sync.WaitGroup
	for _, source := range []string{"/shop", "/app", "/app"} {
		workers.Go(func() { countApplied(t, db, s, effect.Event{ID: "1", Source: source}, &applied) })
	}
	testkit.Until(t, "all three wait", func() bool {
		var waiting int
		return d != effect.Postgres ||
			db.QueryRow("SELECT count(*) FROM pg_locks WHERE NOT granted").Scan(&waiting) == nil && waiting >= 3
	})
	if err := tx.Commit(); err != nil {
		t.Error(err)
	}
	workers.Wait()
	if applied.Load() != 1 {
		t.Errorf("%d were applied, want only one of /app", applied.Load())
	}
}

func testOffsetsBelongToATopicID(t *testing.T, d effect.Dialect, db *sql.DB) {
	s := open(t, db, d, effect.Options{})
	ledger(t, db, d)
	wantOutcome(t, db, s, effect.Event{ID: "old", Topic: "orders", TopicID: "deleted", Offset: 500}, effect.Applied)
	wantOutcome(t, db, s, effect.Event{ID: "new", Topic: "orders", TopicID: "present", Offset: 3}, effect.Applied)
	for topicID, want := range map[string]int64{"present": 3, "deleted": 500, "": 500} {
		if _, highest, _, err := s.ReachOf(t.Context(), "orders", topicID, 0); highest != want || err != nil {
			t.Errorf("the topic %q reaches %d, %v; want %d", topicID, highest, err, want)
		}
	}
	execute(t, db, "UPDATE tidemark_inbox SET applied_ms = 1 WHERE event_id = 'old'")
	if n, err := s.Prune(t.Context(), time.Now().Add(time.Hour), 10); n != 2 || err != nil {
		t.Fatal(n, err)
	}
	var closed string
	if err := db.QueryRow("SELECT topic_id || ' ' || last_off FROM tidemark_closed").Scan(&closed); closed != "present 3" {
		t.Errorf("closed: %q, %v", closed, err)
	}
}
