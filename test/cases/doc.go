// Package cases holds the field cases: small scenarios from public reports about Kafka
// brokers, clients and tools. Each one is a test named after its id (C001, C011, …), and
// test/cases.md describes it.
//
// Every case runs against Tidemark and, if Java is installed, against Apache Kafka 4.4.0.
// If the results differ, Kafka is right and the case is wrong.
//
// Each case creates its own topics and groups, so that all can share one broker.
package cases
