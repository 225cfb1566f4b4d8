// Package types defines the identifiers that all layers share: topic partitions, UUIDs
// and broker endpoints.
//
// Every type is a comparable value. Nothing here does I/O or reads a clock, and NewUUID
// gets its random bytes from the caller.
package types
