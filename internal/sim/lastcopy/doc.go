// Package lastcopy judges whether an operation of a node removes the last readable copy of a committed record.
//
// It knows nothing of the inside of a node. It gets the disks of all nodes, the operation that one of them is about to
// carry out, and what the model knows of the partition. A record is readable if a batch with a right CRC has it,
// wherever that lies in its file.
//
//	file                                                     its removal is judged  it counts as a copy
//	-------------------------------------------------------  ---------------------  -------------------
//	a segment of a log, or of one that was set aside         yes                    yes
//	a journal, or a segment or log that is still being made  no                     yes
//	a segment or log that was renamed for its deletion       no, but that rename    no
//
// Partition has the excuses.
package lastcopy
