// Package witness turns the records of the metadata log into events of the history.
//
// Invariants:
//   - The time and the key of an event follow from the log alone. So all nodes give it the same, and so does a replay.
//   - A partition is at most once in the events of one kind and key.
//   - No event has the value of a setting that is secret, or may be.
package witness
