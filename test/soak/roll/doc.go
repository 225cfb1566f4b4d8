// Package roll restarts a cluster with separate controllers through "tidemark cluster roll", on Tidemark and
// on Apache Kafka, which keeps no leases.
package roll
