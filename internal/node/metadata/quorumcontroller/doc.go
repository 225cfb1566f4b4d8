// Package quorumcontroller runs the active controller: it gives commands to the
// controller core one at a time, proposes the resulting records to the quorum, and
// answers when they are committed. It corresponds to QuorumController in Apache Kafka
// 4.4.
//
// Invariants:
//   - One goroutine runs every command and every replay, so the core needs no lock.
//     Records are replayed into the core as soon as they are proposed, before they
//     commit, so the next command sees them.
//   - A command is answered with success only when its own records, and all records its
//     decision may depend on, are committed. See loop for how that works.
//   - When the leadership is lost, every waiting command is answered with NOT_CONTROLLER
//     and the core is discarded. The next leadership starts from the committed image.
//     Commands that arrive while that image is loading wait for it.
//   - A result that must be atomic but does not fit one batch is written as a metadata
//     transaction (KIP-868). If a failed controller left a transaction open, the next one
//     aborts it before it writes anything else.
//   - The command queue is bounded. When it is full, a command is answered with
//     REQUEST_TIMED_OUT at once.
//
// Goroutines and locks: one event loop, and a second goroutine while the loop waits for
// the image. Shell.mu guards the queues between the event loop and its callers. No other
// lock is taken while holding it.
package quorumcontroller
