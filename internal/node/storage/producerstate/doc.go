// Package producerstate remembers what each idempotent or transactional producer last
// wrote to a partition: ProducerStateManager, ProducerAppendInfo and ProducerStateEntry
// of Apache Kafka 4.4 (KIP-98, KIP-360, KIP-890).
//
// With it the leader rejects batches that leave a gap or come from a fenced producer, and
// answers a repeated batch with the offsets it got the first time. It also knows the open
// transactions, and thus the last stable offset. The state survives a restart in Kafka's
// own .snapshot files.
//
// rules.go, state.go, entry.go, table.go, packed.go and verification.go are a pure core: no
// file, lock, clock or randomness. snapshot.go is the file format. manager.go connects both
// to a partition directory.
//
// Invariants:
//
//   - The state equals a replay of the log from the last snapshot.
//   - Open transactions are ordered by first offset.
//   - An entry keeps at most five batches, all of its current epoch.
//   - A snapshot that fails its checksum is reported and removed, and none of it is used.
//
// The partition's log calls everything here under its own lock. The results of Producers
// and Capture may be read and written to disk without it.
package producerstate
