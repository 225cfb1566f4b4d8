// Package consumer runs a handler for every record of a consumer group and commits only
// the records that the handler has finished.
//
// Open connects, Handle joins the group and calls a function for each record. The offset
// that is committed for a partition is always that of the first delivered record that is
// not closed. A record is closed when its handler returned Done, or when the broker has
// acknowledged its copy in the quarantine topic. The package works with any Kafka
// cluster: it uses franz-go and the standard protocol, but does its own commits.
//
// Line shows where each partition stands: log start <= committed <= effect <= position <=
// log end. The same values are stored in the commit metadata (see package beacon).
//
// Invariants:
//   - The committed offset never passes a delivered record that is not closed.
//   - Offsets without a record (after compaction, at transaction markers) do not hold up
//     the commit.
//   - Every assignment of a partition has its own object. A revoke drops the whole
//     object, and a handler that returns later changes nothing; its result is only
//     counted.
//   - A revoke waits for running handlers, commits, and then drops the partitions. If the
//     membership was lost, the partitions are dropped without a commit.
//   - The number and size of unfinished records is bounded. At the bound the partition is
//     no longer fetched, but the consumer stays in the group.
//
// One goroutine, the loop, owns the client, the partitions and the commits. Type loop
// explains what may block it.
//
// # Bounds
//
// Queued, running and waiting records count towards the bounds of Config. A paused partition is fetched again when a
// quarter of its bound is free. Half of TotalRecords and TotalBytes is divided evenly among the partitions. While a
// fetch is decompressed, the client needs its size once more. Records are copied out of it, so that a slow one does
// not keep it in memory.
//
// # Logs that change
//
// After a truncation, Config.Start decides only if the commit has no leader epoch. A record that was older than
// retention.ms from the beginning, as in a backfill, is retried as long as it is in the log. A commit is told from
// one for a deleted topic by its metadata, so that needs a MetadataLimit of some 400 bytes. Open gives a new
// quarantine topic the largest max.message.bytes of the consumed ones.
//
// # Results of Send
//
// A refusal is SendRejected, unless an earlier request got no answer. NOT_ENOUGH_REPLICAS_AFTER_APPEND is SendUnknown.
// Without an answer it is SendUnknown if a request was written, and SendRejected if none was. Send returns at the
// latest one second after SendTimeout.
package consumer
