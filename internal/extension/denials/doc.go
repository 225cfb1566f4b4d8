// Package denials is what a node remembers of its decisions: a bounded list of who was refused
// what, or got it without an ACL. It also has the question by which tools ask for such a list, and
// the answer (docs/formats/wire.md).
//
// Invariants:
//   - A list never exceeds its limit, and tells how recent the newest thing is that it forgot.
//   - A full list forgets first of the principals that have most, so one client cannot push out the others.
//   - Adding what a list has already allocates nothing.
//
// Nothing here has a lock or a clock.
package denials
