// Package descriptors says which of a process's file descriptors a connection may have.
//
// Every connection needs a descriptor, and so does every file that a log opens to fsync, to roll a segment or to
// write a checkpoint. Connections may therefore use only part of them. If they took all, appends would fail or wait
// for their fsync until clients leave.
//
// The system hands out the lowest free number. So the number of a new connection tells how many are in use, and
// listeners need no common counter.
package descriptors
