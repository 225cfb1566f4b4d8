// Package frameworks runs other projects' programs that depend on transactions: Kafka's
// TransactionalMessageCopier, Kafka Streams and Kafka Connect. They get numbered records, while
// the test kills them and the brokers. Each number must come out exactly once, and no
// transaction may stay open. Streams and Connect log in by SASL_SSL, and have exactly the ACLs that
// Kafka's documentation asks for.
//
// With -soak there are more kills, the transactional tests of franz-go and librdkafka run, and
// so does a test of three nodes that takes as long as -duration says. With TESTKIT_ON=kafka the
// brokers are Apache Kafka's: a test that fails there too is wrong, unless it has met the fault
// that lateTimeouts describes.
package frameworks
