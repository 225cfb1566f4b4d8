// Package simulator runs internal/sim with new seeds for millions of simulated seconds.
// "make soak" includes it.
package simulator
