// Package txnservice is all that a broker does for transactions, in two roles.
//
// As a coordinator, it runs the shards of internal/node/coordinator/txn on
// internal/node/coordinator/runtime, and carries their markers to the partitions' leaders.
//
// As the leader of partitions (internal/node/replica), it asks the coordinator before the first write
// of a transaction (gate.go), writes markers (markers.go), and looks for transactions that
// no coordinator will end (hanging.go).
//
// Invariants:
//   - The two roles talk with Kafka's requests, also within one broker. Only the socket is
//     left out there (see call).
//   - Every request gets exactly one answer.
//   - A marker is answered when every in-sync replica has fsynced it, whatever the topic's
//     durability. Nobody sends it again after that.
package txnservice
