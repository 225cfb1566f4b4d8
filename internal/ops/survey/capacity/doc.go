// Package capacity answers whether more members of a group would get a partition read faster.
//
// A partition has one reader, and the records of a key have one partition. So another member helps only
// if it takes other work away from that reader, and more partitions only if no key dominates.
//
// Invariants: the package does no I/O and reads no clock. What is not known gives Unknown, never Yes or
// No. A share of a key is always that of the sample, and comes with it.
package capacity
