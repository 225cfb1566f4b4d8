// Package match compares what senders know about events, what a log holds, and what
// consumers have done, by the id of each event.
//
// The three are never merged into one number, because each can be right while the others
// are not: an acknowledged record can be missing in the log of a new leader, a record that
// the sender gave up can be there, and a committed record can have no effect.
//
// Ledgers compares ledgers with a log, Pair compares the logs of two topics, and Keys
// compares the last record of each key with a cache. They keep 20 bytes per id: a hash of
// the id, its state and its position. So the names of the ids that are reported come from
// the input, and Ledgers needs its ledgers a second time if some ids are in no log.
//
// Invariants: the package does no I/O and reads no clock. The result does not depend on the
// order of the lines of different ids. A wrong value of a cache passes once in a billion.
// Two ids are confused with a probability below one in
// a billion for a hundred million ids. A fault is only reported if nothing that was not seen
// could explain it; otherwise the event is undecided.
package match
