// Package moves is the engine of the changes that move replicas. It does what staged.Next orders.
//
// Invariants: each wave of moves is in the journal before the cluster has it. A run that was killed does not submit a
// wave again: it waits for what is under way, and leaves the rest to the next wave. So a move that somebody has
// cancelled can be told from one that never began.
package moves
