// Package mirroring has what brokers and tools must agree on about a mirror: a topic whose leaders copy the batches
// of a topic in another cluster, the source, with their offsets (docs/formats/mirror.md).
//
// A topic is a mirror while it has the three settings of Settings, and an ordinary topic once they are removed, which
// is called its promotion. A copied batch differs from the original in two fields only (Stamp, SameBatch). The leader
// of each partition tells how the copy goes in a Report.
//
// Invariants:
//   - A mirror never removes a record because the source has lost it. It holds instead (Hold). Only in the state
//     Starting may a partition begin again, at the source's log start.
//   - The name of a source is never a path (CheckSourceName).
//   - No secret and no address is in a setting of a topic. Both are in a client file on each broker.
package mirroring
