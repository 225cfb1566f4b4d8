// Package memory is the one budget for all that a node must remember: partitions, groups, transactional ids, producers
// and connections. Any of them may use all of it, so nothing is refused until they have used it up together.
//
// The parts of the node report estimates, and the heap is not measured. So a burst of requests or a late collection of
// garbage refuses nobody, and every decision can be replayed. There are three ways to take memory:
//
//   - Add, for what cannot be refused: what is stored, what a leader has accepted, and what other nodes need.
//   - Admit, for something new. It is refused when the budget is used up, unless its use has almost nothing.
//   - Grow, for what a running application needs to go on. When the budget is used up, it draws on a reserve. Only Grow
//     does, so the reserve is whole however much a start or a failover has loaded.
//
// Pool reuses the buffers of requests and packs, which have budgets of their own.
//
// Budget.mu is a leaf: nothing is called while it is held.
package memory
