// Package segments keeps the segments of one log in order. Partition logs and the
// metadata log are both built on it.
//
// A List opens and recovers the segments, rolls the active one, finds and reads batches,
// truncates, drops the oldest segments, replaces those that were compacted, and fills gaps. It knows
// nothing about producers, leader epochs or high watermarks: its owner does, and the owner
// decides which offsets may be read.
//
// Invariants:
//
//   - There is always at least one segment. Base offsets increase, and only the last
//     segment, the active one, is appended to.
//   - A View never changes. Whatever changes the list publishes a new one.
//   - A segment leaves the list before its files are renamed or removed.
//   - A List does not know why offsets are absent. The owner keeps that in a Store, before it removes a segment.
//   - The directory, the sealed segments and the active one are fsynced in that order.
//     Recovery relies on it, because it stops at the first damage.
//
// A List has no lock. Its owner makes sure that only one goroutine at a time changes it;
// each method that needs this says so. Readers need no lock.
package segments
