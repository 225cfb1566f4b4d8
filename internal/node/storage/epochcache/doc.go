// Package epochcache stores at which offset each leader epoch of a partition began:
// LeaderEpochFileCache of Apache Kafka 4.4 (KIP-101, KIP-279, KIP-320).
//
// It answers OffsetForLeaderEpoch, and tells a follower where to truncate.
//
// Invariants:
//
//   - Epochs and start offsets both grow strictly from entry to entry. A new entry
//     removes the older ones that contradict it.
//   - When AssignAll returns, the file has the entries. When TruncateFromEnd returns, the file
//     no longer has the entries it removed.
//   - The file may lag behind after the log start was raised, or after a crash during a
//     truncation. So truncate the cache at both ends after loading it.
//
// A Cache is safe for concurrent use.
package epochcache
