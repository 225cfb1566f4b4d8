// Package testkit starts real brokers for tests and talks to them byte by byte.
//
// A test that only needs a broker takes one from package tidemarktest. This package has what needs processes.
// Start runs a cluster that a rig.Spec describes: open or secured, of Tidemark or of Apache Kafka.
// Each node is a Server, a process of its own, so that a test can kill it. StartServer runs a
// single Tidemark as a new user would, and StartQuickServer one whose groups form at once.
// Await, CreateTopic and Metric serve all suites. RawConn sends hand-built requests on one TCP
// connection and returns the response bytes. Postgres runs a PostgreSQL server for tests of
// consumers that write to a database.
//
// TESTKIT_ON=tidemark, kafka or both chooses the systems of every test that can run on both.
//
// Everything listens on loopback and stops when its test ends.
package testkit
