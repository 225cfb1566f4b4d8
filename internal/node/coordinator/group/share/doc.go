// Package share holds the share groups of one partition of __consumer_offsets: their members, who reads which
// partition, and for which partitions the share coordinator has a state (KIP-932; ShareGroup and
// SimpleAssignor of Apache Kafka 4.4).
//
// Nothing is revoked in a share group, because several members may read one partition. So a member takes its
// target assignment with its next heartbeat.
//
// Invariants:
//   - Only Replay changes a group.
//   - Only partitions that are initialized get assigned.
//   - Initializing and deleting the state of a partition take three steps: the intent is stored, the caller
//     does the Work beside the shard, and Done stores the result. So no state is left without its group.
//
// The caller makes one call at a time.
package share
