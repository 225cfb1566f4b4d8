// Package schema implements "tidemark schema", which lists and shows the schemas of a schema registry.
//
// Invariants: it never changes the registry. list fails if it could not read a subject.
package schema
