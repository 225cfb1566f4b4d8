// Package replicahealth judges the replicas of a partition, from the reports of their brokers.
//
// A replica is slow or has failed. Slowness is a comparison: Rank orders replicas by how long records wait for them, and
// partition leaders, the controller's elections, "cluster may-stop" and "cluster describe --check" all call it. A failure
// is a fact about one directory (Report.Failure), on which the controller acts once for all its replicas.
//
// Each broker sends a Report with its fetches and heartbeats. docs/formats/wire.md has the bytes, and
// docs/reference/replication.md the operator's view.
//
// Invariants:
//   - The ranking is relative. If all replicas have the same problem, none outranks another, and nothing moves.
//   - A replica whose broker has not reported wins no comparison of speed. It does outrank one that has failed.
//   - No replica outranks itself, directly or through others. So if each replica that leaves an ISR is outranked by
//     Floor members, at least Floor members remain.
package replicahealth
