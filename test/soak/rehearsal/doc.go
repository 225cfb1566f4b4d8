// Package rehearsal moves a shop from a secured Apache Kafka to a secured three-node Tidemark cluster under load, and
// back after its tombstones have expired. The shop has 30 topics and four users: a producer and a consumer group on
// librdkafka with Protobuf schemas, an exactly-once Kafka Streams application, a share group and a compacted topic.
//
// The operator types the commands of docs/start/moving.md, all of them and in their order, starting with "cluster init".
// Up to the finished cutover there may be six, not counting the nodes' own "tidemark server", and each must succeed on
// its first try. The test takes minutes, so only "make soak" includes it.
package rehearsal
