// Package nodes tests with real processes how the nodes of a cluster trust each other: TLS and logins
// between them, the files of "tidemark cluster init", and the way from an open cluster to a secured one.
package nodes
