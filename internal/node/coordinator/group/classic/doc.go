// Package classic is the state machine of one group that uses the classic protocol:
// JoinGroup, SyncGroup, Heartbeat and LeaveGroup (ClassicGroup and the classic part of
// GroupMetadataManager of Apache Kafka 4.4).
//
// Purpose: decide who is a member, in which generation the group is, and how each parked
// request is answered.
//
// A rebalance has two phases. In the join phase (PreparingRebalance) the coordinator
// collects the JoinGroup requests of all members. It answers them together: every member
// learns the new generation, and the leader also gets the list of members. In the sync
// phase (CompletingRebalance) the leader computes the assignment and sends it with its
// SyncGroup. The coordinator writes it to the log, and then answers the SyncGroup of each
// member with its part.
//
// Invariants:
//   - The states are Empty -> PreparingRebalance -> CompletingRebalance -> Stable. A new
//     rebalance can start in the last two as well. A group whose last member has left
//     becomes Empty again at the end of its rebalance. Dead is final.
//   - The leader's assignment is in the log before any member gets it. The group becomes
//     Stable only then.
//   - A member is parked in at most one JoinGroup and one SyncGroup. Every parked request
//     is answered exactly once.
//   - The coordinator never takes partitions from a member. With a cooperative assignor
//     (KIP-429), members keep their partitions during a rebalance, and the clients decide
//     what moves.
//
// A Group is soft state on top of its last GroupMetadata record. A new coordinator builds
// it from this record (FromRecord), and the sessions of all members start again.
package classic
