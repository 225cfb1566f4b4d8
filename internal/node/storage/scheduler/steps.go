package scheduler

import "time"

// maxFollowedBacklogs is when steps give up on the end of a log. Many writers can each add a request beyond the limit.
const maxFollowedBacklogs = 16

// writeInSteps brings what a log has not written to the disk, until an fsync has only a step left. Otherwise that fsync
// would fill the disk's queue with all of it, and could take so long that the disk seems to hang.
//
// An fsync also writes what is appended meanwhile, so the steps follow the end of the log. They reach it, because the
// backlog holds the writers back. They give up on a writer that nothing holds back.
func (s *Scheduler) writeInSteps(e *Entry, isAwaited func() bool) (f flush, err error) {
	unwrittenBytes := e.Log.UnwrittenBytes()
	if unwrittenBytes <= minJournalTailBytes {
		return f, nil
	}
	if unwrittenBytes <= max(s.gate.stepBytes(), s.roundTailBytes.Load()) && isAwaited() {
		return f, nil
	}
	s.gate.users.Add(1)
	defer s.gate.users.Add(-1)
	for followedBytes := -unwrittenBytes; followedBytes < maxFollowedBacklogs*s.tails.limitBytes.Load(); {
		sizeBytes, end := s.gate.begin(writing, unwrittenBytes, isAwaited())
		writtenBytes, err := e.Log.WriteStep(sizeBytes)
		end(writtenBytes, &f)
		if err != nil || writtenBytes == 0 {
			return f, err
		}
		s.gate.with(s.renewLimits)
		followedBytes += writtenBytes
		unwrittenBytes = e.Log.UnwrittenBytes()
		if unwrittenBytes <= s.gate.stepBytes() {
			break
		}
	}
	return f, nil
}

// endFlush measures the disk by the fsync after the steps, which may have left everything to it.
func (s *Scheduler) endFlush(began time.Time, steps flush, restBytes int64) {
	if steps.sizeBytes > 0 {
		s.gate.with(func(w *window, now time.Time) {
			w.endFlush(now, began, steps, restBytes)
			s.renewLimits(w, now)
		})
	}
}

// renewLimits follows each measurement of the disk. Appends read these limits without a lock.
func (s *Scheduler) renewLimits(w *window, _ time.Time) {
	s.tails.limitBytes.Store(backlogLimit(w.rate))
	s.roundTailBytes.Store(w.costs[writing].bytesIn(max(wantedWindow, 2*w.latency.usual()), minWindowBytes, maxRoundTailBytes))
}

// CachedFile is a file behind the page cache. Its methods are those of package vfs.
type CachedFile interface {
	FirstUncached(from, to int64) int64
	Prefetch(from, to int64)
}

// PacesReads reports whether readers of old records must call Prefetch. Otherwise they may have all of the disk.
func (s *Scheduler) PacesReads() bool { return s.gate.isWanted() }

// Prefetch brings a range of a file into the page cache, in steps that leave the disk to those who wait for it.
func (s *Scheduler) Prefetch(f CachedFile, from, to int64) {
	s.gate.users.Add(1)
	defer s.gate.users.Add(-1)
	for from = f.FirstUncached(from, to); from < to; from = f.FirstUncached(from, to) {
		sizeBytes, end := s.gate.begin(reading, to-from, false)
		f.Prefetch(from, from+sizeBytes)
		end(sizeBytes, nil)
		from += sizeBytes
	}
}
