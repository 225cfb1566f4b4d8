// Package floor is the least that a broker must do for a producer, so it shows what the client, the network and the disk
// allow. A floor copies each Produce request into a preallocated journal with direct I/O, streams it to its followers,
// and acknowledges it once all of them have it on disk. It validates nothing, keeps no log and serves no consumer, and
// its journal is never read. One node leads all partitions.
//
// Unlike package ceiling, it implements enough of the Kafka protocol for Kafka's own producer.
//
// Invariant: no response is sent before its request is durable on every node that has a journal.
//
// Locks: Journal.mu and topics.mu are leaves, and are not held during I/O.
package floor
