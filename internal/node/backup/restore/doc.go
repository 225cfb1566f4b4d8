// Package restore makes the disks of a new cluster from a restore point. server/restore.go has the order of the steps.
//
// The first controller reads and checks all objects, shows the plan, copies the slices of tiered topics, and leaves the plan
// in the new cluster's folder. Every broker then writes the logs that the plan gives it. The start that follows is like one
// after a clean stop of all nodes, so replication needs no state of its own for a restore.
//
// Invariants:
//   - A restore writes nothing into the folder of the cluster that it reads. So it can be rehearsed beside that cluster.
//   - All replicas of a partition get the same batches. A node that finds other damage than the plan names fails.
//   - A partition ends where it did in the point, also if its last records are lost. No offset is used twice.
//   - Topics keep their ids. The cluster gets a new one, and producer ids, schema ids and epochs jump ahead.
//   - Only a broker that has carried out the plan counts as having the records. One that was merely formatted copies them.
package restore
