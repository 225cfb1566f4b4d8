// Package segment stores one segment of a partition's log: the .log file and its three
// indexes (LogSegment and FileRecords of Apache Kafka 4.4).
//
// It appends batches with a single write, finds them by offset and time, hands out file
// ranges for reading, and repairs the files after a crash.
//
// Invariants:
//
//   - Size counts whole batches only. It grows after the bytes are written, so a reader
//     that loads Size first never sees part of a batch.
//   - An index entry is used only after the batch it names was read and matches. If one
//     does not match, the segment rebuilds its indexes from the .log and logs a warning.
//   - A segment that was written to keeps its file open until Sync. A file that is closed
//     and opened again could miss the error of a failed write to the disk.
//   - Batches from before this process are verified at their first read (verify.go), and so is
//     the transaction index (aborted.go), if the owner asks for that.
//   - Opening a segment reads nothing. The indexes are loaded and checked at first use.
//
// Segment.mu guards the indexes and caches. It is held while index files are read, but
// not while the .log is written, nor during an fsync. The log that owns the segment makes
// sure that Append, Seal, TruncateTo and Recover never run at the same time.
package segment
