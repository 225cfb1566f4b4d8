// Package log stores the records of each partition: UnifiedLog, LocalLog, LogLoader and
// LogManager of Apache Kafka 4.4. File names and bytes are Kafka's.
//
// A Log appends batches, returns them as ranges of files, finds offsets by time and by
// leader epoch, rolls segments, truncates, and deletes what retention no longer keeps.
// The Manager loads and recovers all logs at start, creates and deletes them, and runs
// the background work, among it the cleaner of compacted logs.
//
// Invariants:
//
//   - Readers see whole batches only. An append publishes the new log end after its segment
//     has the bytes, in its file or held in memory (Log.mayHold). The bytes of a failed write
//     are cut off before the next one.
//   - DurableEndOffset never exceeds what a successful fsync covered. The recovery point on
//     disk never exceeds it either, and never passes a segment whose indexes were not
//     fsynced. A failed fsync takes the data directory offline.
//   - log start <= last stable offset <= high watermark <= log end, and durable end <= log
//     end.
//   - Everything except the bytes in the .log files can be rebuilt from them.
//
// Log explains its locks and their order. Manager.mu guards the table of logs. Do not
// wait for a log's lock while you hold it.
package log
