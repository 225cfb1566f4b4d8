// Package image holds the metadata of the whole cluster as one immutable value: brokers,
// topics, configs, features, quotas, ACLs and credentials at one offset of the metadata
// log. It corresponds to MetadataImage and MetadataDelta in Apache Kafka 4.4.
//
// Readers keep an *Image for as long as they like and need no lock. A writer forks it,
// replays records, and publishes the result as the next image.
//
// Invariants:
//   - An *Image and everything reachable from it never changes. Callers must not write to
//     its slices and maps.
//   - A fork takes O(1). A change takes O(log n) plus the size of what changed: the
//     B-trees are copied on write, and a changed topic copies its slice of partition
//     pointers once per fork.
//   - Only Replay changes a State, and the result depends on nothing but the previous
//     state and the record. Replaying the records of WriteRecords on Empty gives an equal
//     image.
//   - A topic has no gaps: Partitions[i] is partition i.
//   - Directories[i] belongs to Replicas[i].
//
// Any goroutine may read an Image, even while another one forks it. A State or Delta
// belongs to one goroutine. The package uses no clock, I/O, goroutines or random numbers.
package image
