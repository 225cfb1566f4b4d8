// Package consume implements "tidemark consume", which prints the records of topics.
//
// Invariants: the records of a partition are printed in the order of their offsets. With
// --exit-at-end, the command stops at the log ends that it found when it started. Without
// --group, it commits nothing and does not affect any group. With --group, it commits a
// record only after it has written it to the output. With --share, it accepts a record
// only then, and from a pipe only after the reader has taken it.
package consume
