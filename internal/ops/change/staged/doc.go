// Package staged decides about a change to a topic or a cluster that is made in steps, such as
// stop, drain, switch and reconcile.
//
// Every step has a condition that can be observed, and the next step does not begin
// before that condition holds. A Plan says what is to change, why, and how many records
// may be lost. Judge compares a step with what was read, and returns whether it is done, waits,
// cannot be decided, or must stop.
//
// A kind of change is a row of the table in kinds.go, and the file kind_NAME.go. Its Rules have its
// steps, flags and checks, and what can be taken back. They name what the engine has to read (Needs)
// and to do (Action), so the engine changes only for a kind that needs a new reading or action.
//
// The changes that move replicas have a Placement, which package balance has planned. Next steers
// them from a Survey of the cluster: it orders one wave of moves after the other, and what else
// the removal of a node or the growth of a cluster needs.
//
// The changes that hand topics over between this cluster and the source of a mirror have a Handover. NextHandover
// decides about them from a reading of both clusters.
//
// State is computed from a journal. So if the tool is killed, the next run continues at
// the same step.
//
// Invariants: the package does no I/O and reads no clock. Something that is not known
// never counts as done: only a decision without gaps is cleared. A limit of the loss is
// compared with an upper bound, never with a lower one.
// A change that has stopped goes on only after the operator has resumed it.
package staged
