// Package coordinator holds the types that coordinator cores and the coordinator runtime
// share: the records that a request produces, the result that carries them, effects,
// timers and events (CoordinatorRecord and CoordinatorResult of Apache Kafka 4.4).
// It also has the limits for the regular expressions that clients send to coordinators.
//
// Purpose: let a core such as internal/node/coordinator/group and internal/node/coordinator/runtime
// work together without importing each other.
package coordinator
