// Package wait is the one way to pause, to poll and to back off, for the node and for the tools.
//
// Invariants: every wait that takes a context ends when that does, and then returns the context's error. A caller sets
// a time limit with context.WithTimeout.
package wait
