// Package cleaner compacts logs: it removes records that a newer one with the same key has
// replaced (Cleaner, LogCleaner and LogCleanerManager of Apache Kafka 4.4).
//
// The dirty part of a log is what was appended since its last cleaning. It can be cleaned
// as far as it is decided: committed, fsynced, and in no open transaction.
//
// Make plans whether a log is cleaned now, and how far. A Round then chooses the records
// of each batch that stay. Both are pure. The rest of the package does the I/O: it reads
// and writes segments (package segment), with the index of their aborted transactions
// (package index).
//
// Invariants:
//
//   - Compaction never changes an offset, a sequence number or an epoch, and never the
//     newest value of a key. What a read_committed consumer sees is the same before and
//     after, except that replaced records are gone.
//   - Only decided records are cleaned, and only they replace older ones. Any other
//     record may still be lost or aborted, and then the older one must be there.
//   - A new segment ends at the same offset as the segments that it replaces.
//   - Memory is bounded by the settings, however large a log is.
//
// A Round reads the log three times: the headers, the keys of the dirty part, then everything. The last batch of
// each live producer stays, if only as an empty batch, because it holds the producer's sequence number. Unlike in
// Kafka, so does the first batch of each leader epoch after 0; a consumer's fetch leaves empty batches out (package
// replica). And tombstones also stay in the part of a log for which the map of keys was too small, and in batches that
// another replica has cleaned already. What lies before a damaged segment is cleaned as usual.
package cleaner
