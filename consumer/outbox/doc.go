// Package outbox publishes events that were written to a database in the same transaction
// as the state that they describe.
//
// Add stores an event in a table, within the user's transaction. A Publisher sends the
// events to Kafka. It sends each event once, and those with the same key in the order of
// the table, even if it crashes in between. It works in rounds:
//
//  1. It marks some rows as "sending". In the same transaction it stores the current ends
//     of the logs.
//  2. It sends the rows with franz-go's idempotent producer, one batch per partition.
//  3. It marks the acknowledged rows as "published" and stores their offsets.
//
// After a crash, some rows may still be marked "sending", and they may or may not be in
// the log. The next publisher waits until no request of the old one can arrive any more.
// Then it reads the log from the stored ends, and sends only the events that it does not
// find. See sender for the first part and recover for the second.
//
// Invariants:
//   - A row leaves "sending" only when it is known whether it is in the log.
//   - A publisher changes rows only in a transaction that also renews its lease.
//   - A publisher waits at most one lease for the database, and PostgreSQL waits at most one for it.
//   - Rows with the same key are published in the order of their positions. If the
//     cluster refuses one (poison), the later ones of that key wait. Other keys continue.
//   - The publisher finds new rows by their status. "position > last position" would miss
//     rows, because transactions do not commit in the order of their positions.
//
// # Duplicates
//
// A publisher writes nothing to the network after half of its lease, even if it was stopped in between. On Linux the
// kernel drops what it could not deliver within the other half (TCP_USER_TIMEOUT). The lease runs by the database's
// clock. The next publisher keeps its own lease while it searches, and stops at records that were written two hours
// after the rows were marked.
//
// An event can still be in the log twice if a broker or a proxy has received the whole request and appends it after
// the lease, or if the machine stops while it writes the request. Kafka's transactions would not help: aborted
// records stay in the log, and consumers with read_uncommitted, the default, see them. Rows are also sent again if the
// database loses the transaction that marked them, in a restore or in a failover to an asynchronous replica.
//
// # Rows that wait
//
// Transactions that add messages of one key do not overlap if each also updates the row of that key's entity. A row
// is poison if the cluster refuses it even alone, or if its id, topic or headers cannot be used. The rows of a topic
// that is missing or may not be written are tried every fifth of the lease, and are poison after MaxAttempts. Other
// topics go on meanwhile. Hold stops all publishers until Release.
//
// Open migrates the tables, and refuses a database that a newer version has migrated. "tidemark outbox init" switches
// a file of SQLite to its write-ahead log.
package outbox
