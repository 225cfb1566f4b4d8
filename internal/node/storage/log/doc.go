// Package log stores the records of each partition: UnifiedLog, LocalLog, LogLoader and
// LogManager of Apache Kafka 4.4. File names and bytes are Kafka's.
//
// A Log appends batches, returns them as ranges of files, finds offsets by time and by
// leader epoch, rolls segments, truncates, and deletes what retention no longer keeps.
// The Manager loads and recovers all logs at start, creates and deletes them, and runs
// the background work, among it the cleaner of compacted logs. Package inventory tells it which
// logs a start goes on with.
//
// The log of a tiered topic has two starts. The records from the log start to the local start
// are only in the bucket. Its file "tiered" says how far that has the log, and has the epochs and
// producers up to there (tiered.go). So a log loads, and retention decides, without the store.
//
// Invariants:
//
//   - Readers see whole batches only. An append publishes the new log end after its segment
//     has the bytes, in its file or held in memory (Log.mayHold). The bytes of a failed write
//     are cut off, and that is fsynced, before the next one.
//   - DurableEndOffset never exceeds what a successful fsync covered. The recovery point on
//     disk never exceeds it either, and never passes a segment whose indexes were not
//     fsynced. A failed fsync takes the data directory offline.
//   - log start <= last stable offset <= high watermark <= log end, and durable end <= log
//     end.
//   - Everything except the bytes in the .log files and the file "tiered" can be rebuilt from them.
//   - One value says which offsets the log has (package ranges). An edit of it is stored before a segment goes (summary.go).
//   - A directory is deleted only as that of a known log. No partition takes a path that leads to another's (name_case.go).
//   - A segment that is missing does not raise the log start. It leaves a gap (gaps.go), which other replicas fill (fill.go).
//   - Deleting records never lowers the log end, even on a full disk and after a crash (Log.makeRoomForSegment).
//   - No reader uses a transaction index from before the start until it has been checked (aborted.go).
//   - Local retention deletes a segment only when the fsynced file "tiered" covers it. No crash and no
//     truncation raises the log start of a tiered log, because its leader would delete the slices below.
//
// Log explains its locks and their order. Manager.mu guards the table of logs. Do not
// wait for a log's lock while you hold it.
//
// Why it is so:
//   - A lone append uses the journal too, since overwriting a file is cheaper to fsync than extending one. The
//     journal is written with direct I/O, and a leader holds what is in it in memory until the checkpoint. So a
//     small append costs one write and not two.
//   - Package scheduler decides when anything goes to the disk. A log only says how soon (scheduled.go).
//   - Kafka's checkpoint files can only be replaced whole. Their lines are kept sorted and encoded, and a
//     checkpoint looks only at the logs that have changed (offsetfiles.go).
//   - Recovery writes the batches before the cut again and fsyncs them before anyone reads them, because an earlier
//     fsync may have failed. A hole between two segments ends the log too, so no writer leaves one above the
//     recovery point.
//   - Every step of a truncation can be repeated, since any may lack space or descriptors (truncate.go).
//   - A start never trusts the unfinished copy of a move, because its source may have been truncated or cleaned
//     without it.
//   - The cleaner cannot touch the active segment, and a coordinator reads its whole partition before it serves. So
//     the broker's own topics roll a segment after 4 MiB.
package log
