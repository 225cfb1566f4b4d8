// Package mock has a schema registry and a worker of Kafka Connect for tests. They listen on loopback,
// and answer the few requests that the tools send as the real ones do.
package mock
