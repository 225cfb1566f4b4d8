// Package effect makes sure that each event changes the database once, and that the
// events of one entity are applied in order.
//
// Kafka delivers an event again after a crash, a rebalance or a redrive. Call Apply in
// the transaction that also writes the effect of the event. Apply stores the event's id
// in a table, the inbox, and moves the version of the entity from the previous sequence
// to this one. Both are committed together with the effect, or not at all:
//
//	tx, err := db.BeginTx(ctx, nil)
//	...
//	res, err := store.Apply(ctx, tx, event.ID, event.OrderID, event.Sequence)
//	switch {
//	case err != nil:                      // roll back and retry
//	case res.Outcome == effect.Applied:   // write the effect with tx and commit
//	case res.Outcome == effect.Duplicate: // applied before: roll back, the event is done
//	case res.Outcome == effect.Gap:       // an earlier event is missing: roll back and retry later
//	case res.Outcome == effect.Stale:     // too late to apply: roll back and quarantine it
//	}
//
// Invariants: an event, which is known by its source and id, is applied at most once per
// scope. The sequences applied to an
// entity are consecutive. An event that is not applied is always reported (Gap, Stale,
// ErrConflict). Only Applied leaves a change in the transaction.
//
// A transaction that applied an event locks the row of its entity until it ends. Events
// of one entity therefore wait for each other, but not for those of others. (SQLite
// allows only one writer at a time anyway.)
//
// If the old and the new owner of a partition apply an event at the same time, one waits and then gets Duplicate.
// ReachOf tells a new owner how far the effects reach, for consumer.Config.OnAssigned. Markers, repeats and
// quarantined records leave a small distance to its start. A repeat counts as closed, and so does all below the rows
// that Prune has deleted.
//
// Open migrates the tables, and refuses a database that a newer version has migrated. The driver for SQLite may be
// modernc.org/sqlite or mattn/go-sqlite3.
package effect
