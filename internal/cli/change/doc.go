// Package change implements "tidemark change", which changes a topic in steps: stop, drain,
// switch, reconcile. It also balances and grows a cluster, and removes nodes.
//
// Invariants: a plan for a topic without a purpose or an allowed loss is refused. Nothing is
// changed before the conditions of the earlier steps hold. The exit code of "run" is 0 if the step
// is done, 2 if the change must stop, 3 if the step waits or cannot be decided, and 4 if it
// was refused.
package change
