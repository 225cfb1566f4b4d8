// Package mirror measures the first copy of 2 GiB from one node of Apache Kafka, as two ratios of one run of about
// three minutes:
//
//   - mirror/mirrormaker: the rate of a mirror, against that of MirrorMaker 2 between the same clusters. At least 2.
//   - mirror/follower: the peak of a broker's own memory while it copies, against that of a broker which then gets the
//     same records as a follower. At most 1.5.
//
// The mirror's time begins when "tidemark mirror run" is started. MirrorMaker's begins with its first record, so the
// start of its JVM does not count. It has a task for each core and large batches, and promises each record only at
// least once, which is its fastest way. If it needs more than a minute, its rate is that of this minute.
//
// Run it on a quiet machine with Java and 7 GiB of free disk:
//
//	go test ./bench/mirror -bench . -benchtime 1x
package mirror
