// Package inforce carries the broker settings that decide how topics and groups behave from a cluster to the one that is
// restored from it. The nodes' files may have had them, and those are lost with the nodes.
//
// Invariants:
//   - No secret, address or path is among the values.
//   - The new cluster deletes nothing earlier than the old one, unless a Difference that is not stored says so.
package inforce
