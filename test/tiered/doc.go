// Package tiered tests tiered storage and replication through the bucket as their users see them: real nodes, real
// clients, and SeaweedFS as the store.
//
// With TESTKIT_SOAK=1, as in "make soak", Apache Kafka's consumer and its dump-log take part too.
//
// A cluster with a bucket comes from startTiered (main_test.go).
package tiered
