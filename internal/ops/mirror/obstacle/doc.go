// Package obstacle describes what stands in the way of a mirror, a cutover or a rollback. It does no I/O.
//
// Whoever finds a problem reports one Obstacle for each topic, group or user that has it. Merge then folds them into one
// row for each kind of problem, so that thirty topics with the same problem take one line.
//
// Invariants:
//   - A Command is complete: it has no placeholder, its names are quoted for a shell, and it selects its own cluster.
//     Anything else is Advice.
//   - Merge loses no name, command or detail.
package obstacle
