// Package recordschema encodes and decodes the records that Kafka writes for its own use:
// all records of __cluster_metadata (KRaft), the control records of its log and
// snapshots, the quorum-state file, and the consumer group records in __consumer_offsets
// (KIP-848). We have our own codecs because message libraries cover requests and
// responses only.
//
// Each record has one description, its walk method, which both reads and writes. So the
// two directions always agree.
//
// Invariants:
//
//   - Every version that Apache Kafka 4.4 can read can be read. AppendFrame writes the
//     version that belongs to metadata.version 30 to 33 (4.3-IV0 to 4.4-IV2).
//   - Reading the newest version and writing it again gives the same bytes, unknown
//     tagged fields included.
//   - Bad input gives an error that wraps ErrMalformed, ErrUnknownRecord or
//     ErrUnsupportedVersion. It never causes a panic, and never allocates more than a
//     small multiple of the input.
//
// Where the schema allows null, a nil slice means null; the tagged fields of
// PartitionChangeRecord are an example. Elsewhere an empty array is decoded as nil.
// Decoded byte slices are copies, so the caller owns all values.
package recordschema
