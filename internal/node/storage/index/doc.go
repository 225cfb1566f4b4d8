// Package index reads and writes the three index files of a segment. The bytes are those
// of Apache Kafka 4.4 (OffsetIndex, TimeIndex, TransactionIndex, AbortedTxn).
//
//	.index      8 bytes:  i32 offset - base, i32 file position
//	.timeindex 12 bytes:  i64 timestamp, i32 offset - base
//	.txnindex  34 bytes:  i16 version 0, i64 producer id, i64 first offset,
//	                      i64 last offset, i64 last stable offset
//
// All numbers are big-endian. An offset entry holds the last offset of a batch and the
// position where that batch starts. A time entry holds a timestamp and an offset: no
// record up to that offset, inclusive, is newer.
//
// The file of a sparse index (.index, .timeindex) is created when its first entries are
// written. It is then preallocated to segment.index.bytes, rounded down to whole entries,
// with zeros after the last entry. Rolling or closing the segment trims it.
//
// The newest entries stay in memory and are written in groups. So an append rarely costs
// a system call, and a reader near the end of the log needs none.
//
// Invariants:
//
//   - Keys grow strictly.
//   - Entries that were not written yet are lost when the process dies. Recovery keeps
//     the entries that match the log and adds the others again.
//   - This package does not know whether an entry is true. The segment checks each entry
//     against the batch it names before using it.
//
// The segment's lock guards its indexes.
package index
