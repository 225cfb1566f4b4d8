// Package tidy checks the house rules of this repository with a test that reads the source
// of the whole module.
//
// Purpose: it checks imports against the tree (a node, its tools, and what both
// share), what a pure core may not use, the size of functions and files, a doc.go in every
// package, that test/cases.md and test/fault-scenarios.md explain every id that the code
// mentions, that our own formats have a level, that the prose of the pages is wrapped and their
// links resolve, that the manual stays short and names releases only in the pages on upgrading,
// names, licence and wording.
//
// It also divides the tests between the stages of the gate (stages.go and sequential.go).
//
// Invariants: the only exceptions from a rule are those in exceptions.go, each with its
// reason.
package tidy
