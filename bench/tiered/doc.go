// Package tiered measures tiered storage on SeaweedFS, as ratios of one run of about two minutes:
//
//   - consumer/gets: the rate of one consumer of a partition that only the bucket has, on a node that has just started,
//     against that of ranged GETs of 8 MiB, one after the other. Neither decodes the records. At least 0.7.
//   - franz-go/gets: the same for a client that does, on the same cores. It has no goal.
//   - growth/cache: by how much the node's memory grows while 500 readers at different offsets each read 2 MiB, against
//     remote.log.cache.bytes. At most 1.5. The run fails unless all of them finish.
//   - hanging/plain: the p99 from producer to consumer on a tiered topic, while uploads and 20 readers wait for a store
//     that hangs, against that on a node without tiering. At most 1.2.
//   - idle/release: the resident memory of an idle node without a bucket, against that of the last release. At most 1.1.
//
// Store, node and clients share the machine. Run it on a quiet one with 3 GiB of free disk:
//
//	go test ./bench/tiered -bench . -benchtime 1x -release PATH
//
// PATH is the tidemark binary of the last release. Without it, the last ratio is left out.
package tiered
