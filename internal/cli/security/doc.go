// Package security has "tidemark security": status shows who can get into a cluster without a login or
// without TLS, and finish ends the transition from an open cluster to a secured one.
//
// Invariants:
//   - A node that was not asked is a gap. It never lets status pass or finish act, whatever the flags.
//
// finish also counts clients that have left, because open connections miss a job that runs once an hour.
package security
