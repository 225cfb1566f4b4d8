// Package rig is the one description of a cluster under test. Unit tests, the suites and the
// benchmark all use it, so it needs no testing.T.
//
// A Spec says what is wanted: roles, hosts, directories, listeners, security, and whether Tidemark
// or Apache Kafka runs. New turns it into a Cluster: ports, certificates, and for each Node a file
// with Kafka's own settings, which both systems take. A Node says how it is formatted and started,
// but runs nothing: a Process does that, or a unit test loads its Settings into its own process.
//
// Package testkit adds what needs a test: it starts a Spec and cleans up after it.
package rig
