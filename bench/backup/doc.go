// Package backup measures what restore points cost. Each benchmark is one row:
//
//   - Pause: for how long a point holds the appends of three brokers, as the longest hold of the three, with 1,000 and
//     30,000 partitions of one replica. A producer sends 500 records a second meanwhile, and its p99 is shown too, beside
//     that of 10 s without points. An attempt that fails counts as a hold of 50 ms. Each size gets 300 points, or 90 s. The
//     p99 is to be below 10 ms.
//   - Lasting: the rate of the load of the row "lasting" with points on, against off, on one node with a directory on the
//     same disk as its bucket. At least 0.8. Points come every second, so that retention deletes little before they have
//     it. If uploaded/written is well below 1, they have not kept up, and the ratio is too good. -buckets puts the bucket
//     on another disk.
//   - Requests: the requests to SeaweedFS for one point, with new records in each of 10 and of 1,000 partitions. The two are
//     to be equal.
//   - Memory: by how much a node grows during its first point, and the peak of "backup restore", with a log of 256 MiB and
//     one of 2 GiB. Mapped files do not count. The two sizes are to need about the same.
//   - Restore: "backup restore" of 256 MiB and of 2,560 MiB, from a store in memory that takes 30 ms for a request, gives a
//     stream 90 MB/s, and answers each hundredth request with 503. The rate of the whole command is to be 0.7 of that of a bare
//     download, which writes and fsyncs 32 packs at a time. A node with all partitions, one with a third, and the restore
//     of one topic are to read at most 1.1 times what they need from the packs. A node is to read no tiered record. After a
//     kill, and after 503 for -outage, it is to read again only what was under way, which is at most 128 MiB.
//   - Cleaning: the share of ten minutes' packs that one check deletes from that store, at 14 and 140 MiB/s. It is to be 1.
//
// Run it on a quiet machine with 20 GiB of free disk and 6 GiB of memory:
//
//	go test ./bench/backup -bench . -benchtime 1x
//
// -tiny makes every row small, to see that it works. Its figures mean nothing.
package backup
