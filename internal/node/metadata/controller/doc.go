// Package controller makes the decisions of the active KRaft controller: about brokers,
// topics, leaders, configs and features. A command goes in; metadata records and a
// response come out. It corresponds to ReplicationControlManager, ClusterControlManager,
// ConfigurationControlManager, FeatureControlManager and ProducerIdControlManager in
// Apache Kafka 4.4.
//
// The caller (quorumcontroller) must do this for each command:
//  1. Call the command.
//  2. Append Result.Records to the metadata log, in one batch if Result.Atomic is set.
//  3. Call Replay for each record at once, in order. No other command may run before
//     that.
//  4. Send Result.Response after the records have committed, and those of all earlier
//     commands unless Result.Settled is set.
//
// Invariants:
//   - Only Replay changes the metadata, so the state is a function of the records alone.
//     A command changes nothing but soft state.
//   - The package uses no clock, I/O, goroutines, locks, logger or random source. Times,
//     ids and random values come in with the command.
//   - A leader is always in the ISR. Leader epochs and partition epochs only grow. A
//     topic id is never used twice.
//
// Soft state is lost when the leadership changes, as in Kafka. It holds the time of each
// broker's last heartbeat and its pace (silence.go), how far it has read the log, the progress
// of controlled shutdowns and of sweeps (sweep.go), its failed replicas (failures.go), the log ends of
// replicas that wait for an election, how long brokers have been down (replace.go), and when stop leases end.
// At tidemark.version 0 it holds the leases themselves.
//
// A Core has no locks. One goroutine uses it.
//
// The offset of a RegisterBroker record is the broker's epoch, so a command is told the offset of its first record
// (NextOffset). metadata.version cannot be lowered once a level has brought records, because older software
// would pass over a DENY for a network, or stop at an unknown record.
//
// Differences from Kafka that only nodes see:
//   - A crashed replica of a strict partition may be elected cleanly (restarted.go). Such replicas have a list of
//     their own in the partition's record, because Kafka reads LastKnownElr as the last leader.
//   - Replicas stay eligible above min.insync.replicas while all the others are silent, as after a power cut. A
//     leader that lives holds its high watermark while there is an ELR, and ends that with its next AlterPartition.
//     So min.insync.replicas can be changed at any time.
//   - INELIGIBLE_REPLICA raises the partition epoch, so that a late copy of the refused proposal cannot be applied.
//   - A stored cordoned.log.dirs=* holds before the broker has reported it, and is removed when the broker is
//     unregistered.
//   - The controller does not learn the data directory of an only replica on a broker with several.
//   - A large fencing begins with the record that fences, which Kafka writes last (sweep.go). The metadata does not
//     say in which order brokers were fenced, and that order decides who stays eligible. So before a broker leaves
//     or returns, the open sweeps are finished on its partitions.
//   - A killed broker may register again at once (gone.go), and a silent one is judged by the others (silence.go).
//     A shorter session for all would fence a whole cluster that is only slow.
package controller
