// Package shareservice is the share coordinator of a broker, and its client (KIP-932;
// ShareCoordinatorService and PersisterStateManager of Apache Kafka 4.4).
//
// It runs the shards of __share_group_state that this broker leads, answers the APIs 83 to 87 from them,
// and moves their log starts. For group coordinators and partition leaders, it finds the shard of a queue,
// and calls it directly if it is here, and through those APIs if not.
//
// Invariants:
//   - An answer leaves only when all that it rests on is committed.
//   - A call makes one attempt. After an error that Temporary accepts, it may have taken effect, and may
//     be repeated.
//   - Writes of one group to one broker share requests once a few are under way.
//
// Service.mu guards the lanes, and is a leaf.
package shareservice
