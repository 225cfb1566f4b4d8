// Package loader builds metadata images from the batches and snapshots that the quorum
// delivers. It calls every publisher (replica manager, configs, coordinators and others)
// with each new image. It corresponds to MetadataLoader in Apache Kafka 4.4.
//
// It does so in two stages, each with its own goroutine, so that no disk can hide a new leader or a revoked ACL:
//
//  1. The first builds the images, and gives them to the immediate publishers, which do no I/O. If the node's own metadata
//     log is stuck, this stage gets committed batches from the active controller instead (ReadAhead).
//  2. The second gives an image to all other publishers, once the node's own log has it on disk (storage.go). They may wait
//     for disks, and delete data. The images that are built meanwhile reach them as one delta.
//
// Image returns what the second stage has published. Routing returns what clients are told, which is newer while that stage
// is late.
//
// Invariants:
//   - The offsets of images only grow, except when a snapshot replaces everything.
//   - Records between BeginTransaction and EndTransaction become visible together. If
//     AbortTransaction follows instead, they never do (KIP-868).
//   - After a start, the loader publishes nothing until it has read the log up to the
//     high watermark of that time. It then publishes all of it as one delta.
//   - The publishers of a stage are called in the order they were added. All of them
//     receive an image before the next one is published. A publisher that is added later
//     first receives the whole image, as a delta from the empty one.
//   - The second stage never publishes an image that a restart of the node would not read again.
//
// Locks: Loader.mu guards the queues and the current images. It is never held while a
// publisher runs. The first stage's queue is bounded, and the quorum waits while it is full.
package loader
