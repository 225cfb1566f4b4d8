// Package sim runs whole clusters in one goroutine, with virtual time and seeded faults,
// and checks after every step that replication keeps its promises.
//
// The decisions come from the code that a server runs: the cores of partition and
// metadata/controller, the metadata records and images, and the cache of leader epochs.
// What surrounds them in a server is a model here: the network, the disks, the loops that
// fetch and send heartbeats, and the metadata quorum. So the simulator finds faults in the
// protocol. It cannot find those in locks, files or raft, which have their own tests.
//
// Invariants (check.go):
//   - A leader epoch has one leader, which is one process.
//   - An epoch and an offset name one record, with the same predecessors, on all disks.
//   - A record below a high watermark is on every later leader, and on every replica that
//     the controller could elect. With strict durability it is fsynced there.
//   - That still holds for every leader if one replica at a time comes back from an old copy
//     of its disk (RunOldCopies).
//   - No replica continues a log that has missed a tombstone.
//   - Consumers see only such records, and acks=all is answered only for them.
//   - When the faults end, every partition recovers without help, unless it has lost the
//     disks of all replicas that were known to be complete.
//   - A transaction ends, with the same result in all its partitions, and that is the one
//     that its producer was told (transactions.go).
//   - In a queue, which runs the cores of sharepartition and coordinator/sharestate, an offset
//     has one holder in a leader epoch. Once an accept or a rejection is confirmed, the record
//     is not delivered in that epoch or a later one. Every record ends as accepted, given up
//     or expired, unless it took a finished offset that was deleted before a leader could compare
//     (queue_check.go).
//   - A mirror copies nothing once its leader has read that it is stopped, continues its log only
//     with the same history, and drops records only while it is starting (mirror.go).
//
// A run is a function of its seed. To watch one:
//
//	go test ./internal/sim -run TestSeeds -seed 17 -v
package sim
