// Package recorder keeps a history of a cluster whose nodes keep none, such as Apache Kafka, inside a running exporter or
// console. It reads the cluster as any client can, and makes series and events from the differences between readings.
// The files, and the code that makes the series, are those of a node.
//
// Invariants:
//   - What was not read is never taken for a change.
//   - An event has the time of the reading that has found it. What is undone between two readings is not seen.
//   - It does nothing once a node has answered with a history of its own.
package recorder
