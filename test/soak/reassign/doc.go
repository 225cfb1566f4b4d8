// Package reassign runs Kafka's kafka-reassign-partitions on two nodes. Each run starts a JVM, so only
// "make soak" includes it.
package reassign
