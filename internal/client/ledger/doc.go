// Package ledger defines one line of a ledger: what a sender or a consumer knows about
// one event, with the id of that event.
//
// A sender writes a line when it learns what became of a record, and a consumer writes one
// when the effect of a record is done. Both use the same format, one JSON object per line,
// so that package reconcile can compare them with each other and with the log.
//
// Invariants: the package does no I/O. Every line that Append writes is read back by Parse
// as the same entry.
package ledger
