// Package compare judges whether the copy of a partition has the records of its source. It reads both through the
// interface Log, and has no clock and no I/O of its own.
//
// Records compares the two by offset. Equal batches are not decompressed. Where batches differ, it compares their
// records. Each side compacts at its own time, so in a compacted topic a record may be on one side only. Then Keys
// decides: both sides must have the same last value of each key.
//
// Invariants: a record that both sides have is compared in every field, and so is whether read_committed sees it.
// Memory is bounded by one batch of each side, MaxListed differences and Options.MaxKeys keys.
package compare
