// Package rehearsal moves a shop from a secured Apache Kafka to Tidemark under load, and back after its tombstones have
// expired. The shop has a producer and a consumer group on librdkafka with Protobuf schemas, a Kafka Streams application,
// a share group and a compacted topic. The operator types the commands of docs/mirror.md and docs/moving.md, and the
// test fails if those pages no longer have one of them. It takes minutes, so only "make soak" includes it.
package rehearsal
