// Package logread reads partitions from one offset up to another.
//
// A normal consumer returns only records. It does not say when it has passed an offset
// without one. So a program that waits for the last record of a range waits for ever if
// retention, compaction or an aborted transaction has removed it. A Reader follows the
// offsets and ends when it has passed the last one.
//
// Invariants: Next returns every record that is still in the log once, in the order of
// its partition. Offsets that retention has taken are noted in Removed, because they may have
// been records. An answer without records ends a span only above the local start: below it,
// the broker is still loading from tiered storage. A Reader must be used by one goroutine at a time.
package logread
