// Package loop runs one step of a change: it reads, decides, acts and waits, until the step is done, must stop, or has
// waited too long. What is read and done comes from the Engine of the kind of change.
//
// Invariants: a limit of the wait never cuts a reading or an action short. An interrupted step returns its last
// decision, and no error.
package loop
