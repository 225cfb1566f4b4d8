// Package chronicle keeps the history of a node, in its metadata directory (docs/formats/history.md).
//
// Events come from the metadata log (NoteMetadata), and through the node's logger (Handler). The logger carries those
// that an engine sends with package note, and the lines that tell what the node does unasked (acts.go).
//
// Invariants:
//   - Whoever notes an event waits for no disk. One goroutine writes, from Open to Close.
//   - It creates no directory, and a file only beside the meta.properties with which the node has started.
//   - No error of its files reaches the node, and it leaves the last room of a disk to others.
//
// Locks: Chronicle.mu is never held during I/O, and comes before the lock of the store.
package chronicle
