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
// of controlled shutdowns and of sweeps (sweep.go), the log ends of replicas that wait for an
// election, and when stop leases end.
// At tidemark.version 0 it holds the leases themselves.
//
// A Core has no locks. One goroutine uses it.
package controller
