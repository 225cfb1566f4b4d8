// Package conformance runs other people's clients and Apache Kafka's own tools against a
// real server. It shows that no client has to be changed for Tidemark. If one behaves
// differently than with Apache Kafka 4.4.0, Kafka is right.
//
// The clients in clients/ have their own go.mod files, so that the broker does not depend
// on them. Each test creates its own topics. If the machine lacks something, the test
// names it and is skipped. With TESTKIT_NEED_ALL set, as in CI, it fails instead.
package conformance
