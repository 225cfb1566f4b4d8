// Package record reads, checks, builds and patches Kafka's record batches in message
// format v2, the only one that Apache Kafka 4.x stores.
//
// It knows the 61-byte batch header, the varint-encoded records, the four codecs with
// their peculiar framing, and the rules by which a leader accepts a batch (LogValidator
// and UnifiedLog of Apache Kafka 4.4). docs/formats/record-batch.md has the byte table.
//
// Invariants:
//
//   - No input from a socket or a disk can make this package panic, or allocate more than
//     the caller's limit. Every length is checked before it is used.
//   - A batch is copied only if its size must change.
//   - Validating a batch allocates nothing per record.
//   - Only two large sections are decompressed at a time (largeTurns), and others wait. So
//     nobody may open a second section while it reads one.
package record
