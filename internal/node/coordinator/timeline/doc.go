// Package timeline provides maps that remember their uncommitted changes. They can be
// read as they were at an older log offset, and reverted to it.
//
// A coordinator shard applies records before they are committed, so that the next request
// sees them. Clients must only read committed state, and a failed append must leave no
// trace. Kafka uses SnapshotRegistry and TimelineHashMap for this.
//
// Invariants:
//
//   - Each change has the offset of the record that made it. Changes come in offset
//     order.
//   - A committed change cannot be reverted.
//   - Old values are kept for uncommitted changes only, and a map that shrinks gives its memory back.
//
// This is a pure core. The caller must not use a Registry and its maps from several
// goroutines at once.
package timeline
