// Package restore makes the disks of a new cluster from a restore point. server/restore.go has the order of the steps.
//
// The first controller pins the point, reads its indexes, shows the plan, lets the store copy the slices of tiered topics,
// and leaves the plan in the new cluster's folder. Every broker then downloads and checks the logs that the plan gives it.
// The start that follows is like one after a clean stop of all nodes, so replication needs no state of its own for a restore.
//
// Invariants:
//   - A restore adds only empty objects to the folder of the cluster that it reads, and works without them.
//   - All replicas of a partition get the same batches (reports.go).
//   - A run that is repeated keeps the point, the copied slices and the logs of the one before.
//   - A partition ends where it did in the point, also if its last records are lost. No offset is used twice.
//   - Topics keep their ids. The cluster gets a new one, and producer ids, schema ids and epochs jump ahead.
//   - Only a broker that has carried out the plan counts as having the records. One that was merely formatted copies them.
package restore
