// Package logbounds reads the log start, high watermark and last stable offset of
// partitions.
//
// kadm stops a listing at the first topic that may not be described, so that the other
// topics have no offsets either. Here every partition has its own result or error.
//
// Invariants: an error of one topic or partition does not affect the others. If the last
// stable offset is below the high watermark, there is an open transaction. It is never
// only the effect of reading the two at different times.
package logbounds
