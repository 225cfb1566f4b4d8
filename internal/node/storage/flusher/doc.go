// Package flusher fsyncs the partition logs of one data directory. One fsync covers all
// appends that were written before it began, from any number of connections.
//
// # How appends share an fsync
//
// A log calls Request after an append that must be durable soon, or Defer when a little
// later is enough. The queue holds each log at most once, however many appends asked. Up
// to Parallel workers take a log from the queue, note its end offset, fsync it, and
// report that offset with OnDurable.
//
// An append that comes during the fsync puts its log back in the queue, and the next
// fsync covers all such appends together. So groups grow with the load, and nobody waits
// for a group to fill. A slow file delays only its own log, as long as another worker is
// free. The data directory's journal counts as one log here. It requests the fsyncs of other
// logs in rounds, and waits a little for those. Syncs that nobody waits for take turns, so
// that they fill neither the workers nor the disk's queue (background.go).
//
// The only pause is one turn of the Go scheduler before each fsync. It lets appends that
// are ready to run join the group. BenchmarkLoopLinger on ext4 (2 cores, 0.2 ms an fsync)
// shows the gain: 16 clients on one log get 13 appends into an fsync instead of 8. It
// also removes a bad case in which each fsync served a single client: with 16 logs, every
// fourth run took 100 µs an append instead of 12 µs. Waiting on a timer would be worse.
// It gains nothing more, and a lone client waits 7 times as long, because timers are no
// finer than about a millisecond.
//
// # Why a failed fsync is final
//
// When the kernel cannot write a page to the disk, it reports the error to one fsync. It
// then treats the page as clean and may drop it. A second fsync finds nothing left to
// write and succeeds, although the records never reached the disk. If we retried, we
// would acknowledge records that are lost.
//
// So the first error stops the loop for good. Nothing is fsynced again, the data
// directory goes offline, and everyone who waits or asks later gets the error. Other data
// directories carry on. At the next start, recovery decides what to keep.
//
// One error is harmless: the process had no file descriptor or no memory left to open a
// file, or no room for a write that had to come first (vfs.MayRepeatSync). That fsync never
// began, so the loop tries again a little later.
//
// # Invariants
//
//   - Each log has at most one fsync under way.
//   - OnDurable calls for one log come in order and never overlap. The log's next fsync
//     may already run during the call.
//   - After a failure, OnOffline runs once. Then each log that has something to fsync
//     gets OnFailed once, and so does a log that asks later.
//   - The loop's mutex is not held during I/O or callbacks. A caller may therefore hold
//     its log's lock when it calls Request or Defer.
//   - An idle loop has no goroutine.
package flusher
