// Package balance decides which replicas move where. It is a function from a Cluster and a Goal
// to a list of moves, so it works for any cluster that speaks the Kafka protocol. The tools plan changes with it, and
// the active controller the replacement of a dead broker.
//
// It has these aims, of which a later one never undoes an earlier one:
//
//  1. Leaving brokers are empty, and partitions have the wanted number of replicas (required.go).
//  2. A partition lies in as many racks as it can (racks.go).
//  3. Each broker is within 10 % of its share of the data (disks.go).
//  4. Each topic is spread over the brokers (topics.go).
//  5. The brokers lead equal shares of the writes (leaders.go).
//
// Invariants: no plan gives a replica to a broker that is down, cordoned or out of room. None
// lowers the number of a partition's replicas or racks, unless the goal says so.
//
// A second plan is empty. The aims are pursued in rounds until one round changes nothing, and a
// round depends only on where the replicas are, not on where they came from. So the first round
// of a second plan is the last round of the first. The rounds end because each move improves one
// aim and leaves the earlier ones as they are.
//
// The package does no I/O, reads no clock and draws no random numbers.
package balance
