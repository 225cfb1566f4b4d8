// Package replica runs the partitions that this broker hosts. It applies metadata changes
// to them, appends and reads for clients and coordinators, and advances high watermarks.
// It corresponds to ReplicaManager and Partition in Apache Kafka 4.4.
//
// internal/node/replica/partition decides and internal/node/storage/log stores; this package connects them.
// Operations that must wait are parked in internal/node/replica/purgatory. High watermarks are saved
// with internal/node/storage/checkpoint, one file in each internal/node/storage/logdir.
//
// Partitions that other brokers lead are copied by one fetcher for each of those brokers.
// internal/node/peer opens their connections. Replicas in sync get a stream (streamer.go, fetcher_stream.go). Replicas
// that catch up, are being added or must truncate have fetchers of their own, which use Fetch, and
// throttles limit those that are being added on both sides. A dirMove takes a replica to another data directory.
// The leader of a mirror gets its batches from internal/node/replica/mirrorfetch, and none from producers (mirror.go).
//
// With replication.path=bucket, the packer uploads a leader's new records (packer.go), and the stream carries pointers to
// them (streamer_packs.go, fetcher_packs.go). internal/node/replica/transit makes the requests.
//
// A replica that lacks records before its end has a mender, which fetches them from the others (mend.go).
//
// A replica of a tiered topic has a remote.Partition, which talks to the bucket (tiered.go). Reads below the local start
// go through it (tiered_read.go).
//
// A restore point gets the ends of all logs at one instant from a Cut (cut.go).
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
//   - A replica that is known to be replaced stops serving without waiting for a disk (replaced.go), and a stuck disk holds
//     up no other data directory (stuck_dirs.go).
//   - Only a leader's retention raises a log start, and a follower compacts only what its leader would (retention.go).
//   - No replica copies across another's gap, so a copy never passes for more than it has.
//   - When a data directory fails, its partitions answer KAFKA_STORAGE_ERROR. All other
//     partitions continue.
//   - A pointer is sent only after its pack is uploaded, and only in the leader epoch in which its records were read.
//   - Nothing waits for tiered storage under a lock. A read that needs it gets ErrLoading, and is woken later.
//   - A leader that may lack records of the bucket serves nobody until it has read it. The only broker of a cluster
//     does not wait for that after a crash, unless its log is empty or has lost tiered records.
//
// Partitions are found without a lock (see table). Type Partition explains the locks and
// their order.
//
// Why it is so:
//   - A Feed compares the log start of each partition once in ten seconds, because retention tells nobody.
//   - An idle broker spends its CPU on waking up, so its fetchers let their waiting fetches end together.
//   - A follower reports the log start of its checkpoint file, not the one in memory, and joins the ISR only when
//     it has fsynced its leader's. So DeleteRecords is confirmed from disk without a change of the protocol. Unlike
//     in Kafka, OFFSET_OUT_OF_RANGE tells a follower the log start.
//   - OFFSET_MOVED_TO_TIERED_STORAGE tells a follower between which offsets it may go on, so it needs no ListOffsets.
//   - What producers write is credited to a throttle in offsets, because a follower knows no more of its leader's
//     log. The leader counts a fetch before it throttles it, and a follower counts itself as caught up at least as
//     long as its leader may. So the high watermark never waits for a throttle.
//   - Only a follower that has consumers sends its high watermark (Fetch v18), because the answer costs a second
//     round trip for each commit.
//   - A follower whose own durability differs learns from the metadata that it has to fsync. That can delay the
//     first acknowledgements of a new leader by up to five seconds.
//   - A dirMove tells the controller before it switches. So the directory in the metadata has the log or its copy,
//     and no start makes an empty log in its place. If that directory fails in between, the replica counts as
//     complete only when it is in sync again.
package replica
