// Package assignor computes target assignments of consumer groups on the coordinator
// (KIP-848: UniformAssignor and RangeAssignor of Apache Kafka 4.4).
//
// Purpose: decide which member gets which partition. The input is the members'
// subscriptions, their present targets, and the partitions of the topics.
//
// Invariants:
//   - Every partition of a subscribed topic has exactly one owner, and this owner
//     subscribes to the topic.
//   - The result depends only on the arguments, and not on the order of the members.
//
// The assignor "uniform" balances the number of partitions first:
//
//   - Members with the same subscription differ by at most one partition.
//   - With different subscriptions, the numbers are as equal as the subscriptions allow.
//   - Among such assignments, members keep the partitions that they have. Those that have
//     to move go to a member in the rack of one of their replicas, if one has room.
//   - The cost grows with the total length of the subscriptions and the number of
//     partitions.
//
// The assignor "range" deals out the partitions of each topic in order, to the members in
// order. If topics have the same subscribers and number of partitions, a member therefore
// gets the same partition numbers of each. It ignores the present assignment.
package assignor
