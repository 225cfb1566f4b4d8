// Package server assembles a node: it opens the data directories, starts the parts in
// order, and stops them again.
//
// It decides only the roles, the order and what happens when a part fails. Everything
// else is decided in the packages below. A single node is a cluster of one and starts
// like a node of a large cluster: it formats its data directories, elects itself,
// registers with itself over the controller listener, and is unfenced by its own
// controller.
//
// Server has the order of the start, brokerRole and controllerRole have the parts of one role, and
// base has what both use. A new part gets a field in its role and a function that starts it. That
// function also says how it stops (onStop) and which metrics it has (collect).
//
// Invariants:
//   - Clients are accepted only after the controller has unfenced this broker.
//   - A clean stop writes the clean-shutdown marker last.
//   - A failed metadata log ends the process. A failed data directory does not.
//
// Locks: one goroutine uses Server. Callbacks only pass on what happened.
package server
