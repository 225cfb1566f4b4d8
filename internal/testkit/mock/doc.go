// Package mock has a worker of Kafka Connect for tests. It listens on loopback, and answers the few requests that the
// tools send as a real one does.
package mock
