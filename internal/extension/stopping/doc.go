// Package stopping decides whether a node may stop, and has the question and the answer with which
// tools ask the active controller for that. docs/upgrade.md has the operator's view, and
// docs/formats/stop-lease.md the bytes.
//
// The controller applies the rule to its own state, and keeps a lease for each yes. On a cluster
// whose controller does not answer the question, such as Apache Kafka, a tool applies the same rule to
// what it has read.
//
// Invariants:
//   - A node that has a lease, is fenced or is silent counts as gone, whatever the ISRs say.
//   - Accepting that something can never do without a node does not excuse the others: all its other
//     replicas or voters must be there.
package stopping
