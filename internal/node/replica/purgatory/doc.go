// Package purgatory parks operations that wait for something to happen to a partition:
// a Fetch waits for bytes, a Produce for the high watermark, a DeleteRecords for the
// low watermark (DelayedOperationPurgatory in Apache Kafka).
//
// An operation watches keys. Code that changes the state behind a key calls
// Complete(key). The purgatory then asks each operation that watches the key whether it
// is Ready, and if so calls its Finish. If the deadline passes first, the purgatory
// calls Finish with TimedOut.
//
// Invariants:
//   - Finish is called exactly once for each operation.
//   - Ready of one operation never runs in two goroutines at once, and never after
//     Finish has started.
//   - No change made before Complete(key) is missed. An operation is checked once more
//     after its watches are in place, and a Complete during a check makes that check
//     run again.
//   - A finished operation leaves the watch lists and the timer at once. Memory is
//     therefore bounded by the operations that wait (Options.MaxOperations).
//   - Operations have no goroutine and no timer of their own. All share one heap of
//     deadlines and one runtime timer, set for the earliest.
//
// Locks: one mutex for each shard of the watch lists, and one for the timer heap. No
// goroutine holds one while it runs Ready or Finish or takes another one.
package purgatory
