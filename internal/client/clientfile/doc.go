// Package clientfile reads the file of --command-config: the settings of a Kafka client, by
// the names of Java's client or of librdkafka, or the properties or YAML of a Spring Boot application.
//
// It turns them into addresses, TLS, a login, a client of a schema registry, and options of
// franz-go. Nothing here opens a connection until a client logs in or asks. ReadLogins takes only the
// users and passwords from a file.
//
// Invariants: no error and no note contains a secret. They name settings and lines, and
// quote only values that cannot be one. A file that names brokers yields Bootstrap or NoBrokers.
//
// Locks: a source of tokens or of AWS credentials has one around its cache, inside the library.
package clientfile
