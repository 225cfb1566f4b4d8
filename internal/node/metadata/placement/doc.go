// Package placement chooses the brokers for the replicas of new partitions. It spreads
// replicas and leaders evenly over racks and brokers, as StripedReplicaPlacer in Apache
// Kafka 4.4 does (KIP-631).
//
// Invariants: a partition never has two replicas on one broker. Its first replica is on
// an unfenced broker. The same brokers and the same seed give the same placement.
package placement
