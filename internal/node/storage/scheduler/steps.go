package scheduler

// maxFollowedBacklogs is when steps give up on the end of a log. Many writers can each add a request beyond the limit.
const maxFollowedBacklogs = 16

// writeInSteps brings what a log has not written to the disk, until an fsync has only a step left. Otherwise that fsync
// would fill the disk's queue with all of it, and could take so long that the disk seems to hang.
//
// An fsync also writes what is appended meanwhile, so the steps follow the end of the log. They reach it, because the
// backlog holds the writers back. They give up on a writer that nothing holds back.
func (s *Scheduler) writeInSteps(e *Entry, isAwaited func() bool) error {
	unwrittenBytes := e.Log.UnwrittenBytes()
	if unwrittenBytes <= minJournalTailBytes {
		return nil
	}
	if unwrittenBytes <= max(s.window.stepBytes(writing), s.roundTailBytes.Load()) && isAwaited() {
		return nil
	}
	s.window.users.Add(1)
	defer s.window.users.Add(-1)
	for followedBytes := -unwrittenBytes; followedBytes < maxFollowedBacklogs*s.backlog.limitBytes.Load(); {
		st := s.window.begin(writing, unwrittenBytes, isAwaited())
		writtenBytes, err := e.Log.WriteStep(st.sizeBytes)
		s.window.end(st, writtenBytes)
		if err != nil || writtenBytes == 0 {
			return err
		}
		s.renewLimits()
		followedBytes += writtenBytes
		unwrittenBytes = e.Log.UnwrittenBytes()
		if unwrittenBytes <= s.window.stepBytes(writing) {
			return nil
		}
	}
	return nil
}

// renewLimits follows each step that has measured the disk. Appends read these limits without a lock.
func (s *Scheduler) renewLimits() {
	cost, latency := s.window.writeCost()
	s.backlog.limitBytes.Store(max(minBacklogBytes, min(s.window.writtenIn(backlogTime), maxBacklogBytes)))
	s.roundTailBytes.Store(cost.bytesIn(max(wantedWindow, 2*latency), minWindowBytes, maxRoundTailBytes))
}

// CachedFile is a file behind the page cache. Its methods are those of package vfs.
type CachedFile interface {
	FirstUncached(from, to int64) int64
	Prefetch(from, to int64)
}

// PacesReads reports whether readers of old records must call Prefetch. Otherwise they may have all of the disk.
func (s *Scheduler) PacesReads() bool { return s.window.isWanted() }

// Prefetch brings a range of a file into the page cache, in steps that leave the disk to those who wait for it.
func (s *Scheduler) Prefetch(f CachedFile, from, to int64) {
	s.window.users.Add(1)
	defer s.window.users.Add(-1)
	for from = f.FirstUncached(from, to); from < to; from = f.FirstUncached(from, to) {
		st := s.window.begin(reading, to-from, false)
		f.Prefetch(from, from+st.sizeBytes)
		s.window.end(st, st.sizeBytes)
		from += st.sizeBytes
	}
}
