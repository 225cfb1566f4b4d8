// Package reconcile implements "tidemark reconcile", which compares by id what was sent,
// what the log has, and what was done.
//
// Invariants: nothing is written to the cluster or to a ledger. What was sent, logged and
// done is always printed apart. The exit code is 2 if something is lost, doubled or left
// undone, or else 3 if an event cannot be decided or anything was not compared.
package reconcile
