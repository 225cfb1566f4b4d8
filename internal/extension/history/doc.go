// Package history says what a cluster remembers of its past, and how a tool asks for it (docs/formats/history.md).
// Each node keeps its own history, in package store. A reader asks all that it reaches, and merges the answers.
//
// Invariants:
//   - No decision of a node depends on its history.
//   - It has no key, value or secret.
//   - An answer names the times for which it may lack something.
package history
