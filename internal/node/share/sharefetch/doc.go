// Package sharefetch serves ShareFetch and ShareAcknowledge: it connects the queues of package sharepartition
// with the logs that this broker leads, the share coordinator and the dead-letter topics (KIP-932, KIP-1191;
// SharePartitionManager of Apache Kafka 4.4).
//
// Invariants:
//   - An acknowledgement is confirmed only when the share coordinator has committed it.
//   - A write is repeated until it is stored or fenced. A queue that is fenced, or whose leader epoch is
//     over, is dropped with all that it holds.
//   - A queue delivers to a session only after it has read the stored state since that session began. A
//     reset needs an empty group, so no new member gets records from before one.
//   - Nothing is acquired for a session that has ended.
//   - Waiting fetches get records in the order of their arrival. They have no goroutine.
//   - Records are sent as ranges of the log's files, or of a block from tiered storage. No fetch waits for the store
//     under a lock. A record that cannot be loaded stays as it is, and its dead letter waits for the copy.
//
// Locks, in the order in which they are taken: request.mu, held while a fetch acquires; queue.reading, held
// from reading headers until they are acquired, so that fetches do not read the same ones; Manager.mu for the
// tables of sessions and queues; queue.mu for one core. No log is read and no callback runs under the last two.
//
// Why it is so:
//   - Deliveries are not stored, because that would put an fsync before every fetch. So a leader that was replaced
//     and does not know it may deliver what its successor has finished. Its writes fail, so it confirms nothing
//     new.
//   - Apache Kafka stores the state Archiving before each dead letter, which costs a second write. Here the letter
//     comes first. Only if it fails, and share.version is 2, is Archiving stored and the rejection confirmed, so
//     that a broken dead-letter topic does not stop the workers.
//   - The broker copies a record into a letter with its own rights, and a group may take up any topic after its
//     settings were made. So the controller notes who made them, and the leader asks the authorizer about that
//     client when a letter is due.
//   - A reset stores the partition's leader epoch. Otherwise a leader that has lost the records below the new start
//     would skip those that take their offsets.
package sharefetch
