// Package stream has a leader's decisions about a replication stream: what each partition sends next (Cursor), whether
// that goes through the bucket (Offers), and how much may be in flight (Window). It is pure. internal/node/replica runs
// both ends, and docs/formats/replication.md has the protocol.
//
// Invariants:
//   - What was sent proves nothing. A Cursor is never a follower's position, and a frame confirms its leader only once
//     it is acknowledged, as of the time when it was sent.
//   - A generation sends nothing before its first position has passed the comparison of epochs, and nothing after a
//     refusal.
//   - The entries of a generation are contiguous: each begins where the follower's log ends after the one before it.
package stream
