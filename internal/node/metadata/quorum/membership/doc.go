// Package membership has the rules for changing the voters of the quorum (KIP-853), and for a node
// that wants to join a cluster. It only decides: internal/node/metadata/quorum and internal/node/server gather the
// facts and carry the decision out.
//
// Invariants:
//   - A change adds or removes one voter, so that any majority of the old voters shares a node with
//     any majority of the new ones.
//   - No change is allowed after which the voters that answer would be no majority. Apache Kafka
//     allows it, and its quorum then stands still.
//   - A cluster is founded only by the first listed controller, and only on the word of every other
//     one that it is empty.
package membership
