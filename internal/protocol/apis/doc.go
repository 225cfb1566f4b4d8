// Package apis is the table of Kafka's APIs: their keys, names and versions, and the
// kinds of listener that serve them.
//
// Header parsing, version checks and the ApiVersions response all use this one table, so
// they always agree. The versions are those of Apache Kafka 4.4; a test compares them
// with what a running 4.4.0 advertises on each listener. The routes of package handlers
// decide which of the APIs Tidemark serves.
//
// The table never changes at run time.
package apis
