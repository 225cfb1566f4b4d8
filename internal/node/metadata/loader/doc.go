// Package loader builds metadata images from the batches and snapshots that the quorum
// delivers. It calls every publisher (replica manager, configs, coordinators and others)
// with each new image. It corresponds to MetadataLoader in Apache Kafka 4.4.
//
// Invariants:
//   - The offsets of images only grow, except when a snapshot replaces everything.
//   - Records between BeginTransaction and EndTransaction become visible together. If
//     AbortTransaction follows instead, they never do (KIP-868).
//   - After a start, the loader publishes nothing until it has read the log up to the
//     high watermark of that time. It then publishes all of it as one delta.
//   - Publishers are called from one goroutine, in the order they were added. All of them
//     receive an image before the next one is published. A publisher that is added later
//     first receives the whole image, as a delta from the empty one.
//
// Locks: Loader.mu guards the queue and the current image. It is never held while a
// publisher runs. The queue is bounded, and the quorum waits while it is full.
package loader
