// Package replica runs the partitions that this broker hosts. It applies metadata changes
// to them, appends and reads for clients and coordinators, and advances high watermarks.
// It corresponds to ReplicaManager and Partition in Apache Kafka 4.4.
//
// internal/node/replica/partition decides and internal/node/storage/log stores; this package connects them.
// Operations that must wait are parked in internal/node/replica/purgatory. High watermarks are saved
// with internal/node/storage/checkpoint, one file in each internal/node/storage/logdir.
//
// Partitions that other brokers lead are copied by one fetcher for each of those brokers.
// internal/node/peer opens their connections. Replicas that are being added have fetchers of their own, and
// throttles limit them on both sides. A dirMove takes a replica to another data directory.
//
// Work that repeats does not walk all partitions. A partition tells those who need to know when it
// changes: its fetcher, the Feed of each follower, and the manager's worklists.
//
// Invariants:
//   - The high watermark of a strict partition never passes its durable end offset.
//   - The callback of an operation runs exactly once, when its outcome is final. For
//     acks=-1 that is after the high watermark covers the append.
//   - A leader that may have been replaced gives no final answer on its own word (lease.go), and one
//     that is replaced while it runs first lets its successor fetch what it has acknowledged (succession.go).
//   - When a data directory fails, its partitions answer KAFKA_STORAGE_ERROR. All other
//     partitions continue.
//
// Partitions are found without a lock (see table). Type Partition explains the locks and
// their order.
package replica
