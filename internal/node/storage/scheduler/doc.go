// Package scheduler decides when anything goes to the disk of one data directory.
//
// A disk serves writes in the order of their arrival. So the scheduler serves at once what somebody waits for, and gives
// all other work to the disk in small steps.
//
// # Which append takes which path
//
// The tail of a log is what was appended to it and is not durable yet. A round takes all logs that are due.
//
//	append              tail             path                                  why
//	------------------  ---------------  ------------------------------------  -------------------------------------------
//	somebody waits:     short            the next round copies it into the     an fsync costs the same for 100 bytes as for
//	strict, a marker,                    journal, with one fsync for all logs  100 KiB, and each log is a file of its own
//	an internal topic,  up to 512 KiB    the next round fsyncs the segment     it is not worth writing twice, and fsyncs
//	flush.messages                                                             that begin together share the disk's flushes
//	                    longer           steps and an fsync at once            it gains nothing from company
//	the same, on a      short            the next round copies it              thousands of replicas may catch up at once
//	follower that lags  longer           background steps and an fsync         no acknowledgement waits for it
//	replicated, or a    short            a round within a second copies it     a thousand quiet logs need one fsync a second
//	flush.ms below      longer           after the same second, or a quarter   the disk's queue stays short
//	an hour                              of the backlog: steps and an fsync
//	flush.ms below 1 s  any              a background fsync after flush.ms     one topic must not hurry all others
//	relaxed             any              as replicated, after five seconds     nothing was promised
//
// A short tail has up to 32 KiB, or 64 KiB on a disk whose fsyncs cost more. While the producers have too little in flight
// to use the disk's bandwidth, an awaited tail of up to 256 KiB counts as short too (path.go). A round may linger for up
// to one fsync, so that it gets all the requests of a pipelining producer (demand.go).
//
// The journal is only a short cut. A log gets an fsync of its segments instead if there is no journal, if the journal has
// no room, or if more than the tail must become durable, such as the name of a new segment.
//
// # A disk that has more work than it can do
//
// Long tails are written in steps, and old records are read in steps (steps.go). All steps share a window, which is what
// the disk does in 2 ms (window.go). So a small write never waits long, and no call has much to do. Reads bypass the window
// as far as fsyncs are no slower beside them (reads.go).
//
// The steps and the fsync after them measure the disk (speed.go). When the tails of all logs exceed three seconds of its
// work, those who write the most are held back (backlog.go).
//
// The window, the reads, the speed and the backlog are pure. Their clock and their locks are in gate.go and tails.go.
//
// # Work that nobody waits for
//
//	work                            pace
//	------------------------------  -----------------------------------------------------------------------------
//	journaled tails, to segments    beside each round, about twice as many bytes as the round has (behind.go)
//	checkpoints, the cleaner,       together about a quarter of the disk's time while somebody waits for the disk,
//	moves between disks, uploads    and more if they would fall behind the appends (background.go)
//	the scrub                       the same share at most, and a low rate of its own
//	freeing removed files           a byte for each byte that is appended (free.go)
//
// # Why a failed fsync is final
//
// When the kernel cannot write a page, it reports the error to one fsync, and may then drop the page. A second fsync
// finds nothing to write and succeeds, although the records never reached the disk. So the first error stops the
// scheduler for good, and takes the data directory offline. The exception is an fsync that never began, for lack of
// descriptors, memory or space (vfs.MayRepeatSync). That one is tried again a little later.
//
// # Invariants
//
//   - One round is written at a time, and each log has at most one call of Sync under way.
//   - Scheduler.mu is not held during I/O or callbacks, so a caller may hold its log's lock. The order of locks is
//     Journal.mu, a log's lock, Scheduler.mu.
//   - An idle scheduler has no goroutine.
package scheduler
