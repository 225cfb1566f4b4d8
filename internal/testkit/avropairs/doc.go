// Package avropairs makes random pairs of Avro schemas, of which one is a changed copy of the other. About half of the
// readers can read their writers.
//
// Invariants: the same seed gives the same pairs. Every schema is valid, and has values of a finite size.
package avropairs
