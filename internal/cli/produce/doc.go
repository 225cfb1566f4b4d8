// Package produce implements "tidemark produce", which writes lines or files to a topic, or
// records that were exported or are to be sent again.
//
// Invariants: the command succeeds only if every record was acknowledged as --acks
// requires. The records of a partition are in the order of the input. The client's buffer
// bounds the memory: while it is full, no more input is read. Of an export, nothing is
// written before all of it has been checked.
package produce
