// Package bucket measures replication.path=bucket against direct replication, on three brokers in three racks with three
// replicas and strict durability. The store is in memory, on loopback and without TLS. It delays a PUT by 150 ms and a
// GET by 60 ms at the median. The delays are log-normal, with a p99 of 2.7 times the median.
//
// Each benchmark is one row. It measures its cases in turn, and reports the median of the rounds:
//
//   - Steady: kafka-producer-perf-test sends 10 MB/s to six partitions, with and without keys, and with the configs of
//     docs/operations/cross-zone-costs.md. The median acknowledgement is to take at most 400 ms, and the p99 1 s.
//     Proxies count all bytes between the nodes, which are to be under 2 % of two copies of the records. Requests are to
//     cost at most $0.01 per GB. "tidemark cluster traffic" is to agree with the proxies and the store within 10 %.
//   - Throughput: with 64 MB in flight to each broker. It is to be 0.8 of direct, at no more than 1.5 times the CPU per GB.
//   - Neighbor: the p99 of a direct topic with 500 records per second, alone and beside 10 MB/s that are produced and
//     consumed on either path. Beside the bucket, it is to be at most 1.2 times that alone.
//   - Hang: the longest pause between two acknowledgements when the store stops answering. At most 3 s.
//   - Deleted: the store deletes all packs, and each new one at once. Then the leader is killed. The run fails unless
//     the new leader has every record once, and in order.
//
// Store, nodes and clients share the machine. Run it on a quiet one with Java and 20 GiB of free disk:
//
//	go test ./bench/bucket -bench . -benchtime 1x -timeout 20m
//
// -producer tries other configs in the row Steady, and -v shows every round.
package bucket
