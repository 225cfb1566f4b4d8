// Package replicahealth ranks the replicas of a partition by how long records wait for them. It is the only such rule:
// partition leaders, the controller's elections, "cluster may-stop" and "cluster describe --check" all call Rank.
//
// Each broker sends a Report with its fetches and heartbeats. docs/formats/wire.md has the bytes, and
// docs/reference/replication.md the operator's view.
//
// Invariants:
//   - The ranking is relative. If all replicas have the same problem, none outranks another, and nothing moves.
//   - A replica whose broker has not reported outranks none that has.
//   - No replica outranks itself, directly or through others. So if each replica that leaves an ISR is outranked by
//     Floor members, at least Floor members remain.
package replicahealth
