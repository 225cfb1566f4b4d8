// Package ledger defines one line of a ledger: what a sender or a consumer knows about
// one event, with the id of that event.
//
// A sender writes a line when it learns what became of a record, and a consumer writes one
// when the effect of a record is done. Both use the same fields, so that package reconcile
// can compare them with each other and with the log. A [Format] finds the fields in a JSON
// object or among the columns of a table.
//
// Invariants: the package does no I/O. Every line that AppendTo writes is read back as the
// same entry. A value that could mean two things is refused.
package ledger
