// Package consume implements "tidemark consume", which prints the records of topics.
//
// Invariants: the records of a partition are printed in the order of their offsets. With
// --exit-at-end, the command stops at the log ends that it found when it started. Without
// --group, it commits nothing and does not affect any group. With --group, it commits a
// record only after it has written it to the output. With --share, it accepts a record
// only then, and from a pipe only after the reader has taken it.
//
// Into a pipe, --share takes one record at a time, and otherwise 500. Only on Linux can it tell that the reader has
// taken a record. Records that were fetched and not read go back and have used up a delivery; they are at most two
// for each broker that leads a partition.
package consume
