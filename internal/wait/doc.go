// Package wait is the one way to pause, to poll and to back off, for the node and for the tools.
//
// Invariants: every wait ends when its context does, and then returns the context's error. A caller sets a time limit
// with context.WithTimeout.
package wait
