// Package source reads what senders and consumers have noted, from where they keep it: a
// file, a topic or a database.
//
// A [Ledger] is a list of events by id. Without a query of the user, a database is read as
// the outbox (the ledger of a sender) or the inbox (the ledger of a consumer) of the consumer
// library. A quarantine topic is the ledger of what a consumer has set aside.
//
// [Effects] finds out how far the effects of a group are complete. Consumers that do not use
// package consumer write no beacon into their commits. But if their database knows the
// topic, partition and offset of every effect, the effect watermark can be computed: it is
// the first record in the log that has no effect.
//
// Invariants: sources are only read. They are read line by line, so their size does not
// matter, and can be read again. An offset that is missing in a source is not always a
// record, because compaction and transaction markers leave gaps. So the log is read to check
// it. If that is not possible, the partition has no watermark. An offset that retention has
// deleted may have been a record, so the watermark does not pass it without an effect. A topic
// that is created again has the same offsets, so a source is compared with the log before its
// offsets count (belongs.go). A line that is left out is counted. No error has a password.
//
// Effects may be used concurrently.
package source
