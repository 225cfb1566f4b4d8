package scheduler

import "time"

const (
	// calmAfter is how long a disk counts as wanted after somebody has waited for it.
	calmAfter = time.Second
	// backgroundShare: background work gets one part in so many of the time of a wanted disk.
	backgroundShare = 4
	// Timers cannot keep a pause below minPause, so shorter ones add up. A step that would earn more than maxPause has
	// mostly waited behind other work.
	minPause, maxPause = time.Millisecond, 20 * time.Millisecond
	// catchUpFactor is how many times as fast as its logs grow a job may always work. A cleaning reads or writes each
	// byte three times, and an upload reads it twice.
	catchUpFactor = 4
)

// IsWanted reports whether somebody has lately waited for the disk. The fsync after a roll counts too.
func (s *Scheduler) IsWanted() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.awaitedAt) < calmAfter
}

// pauseAfter returns how long background work must pause after a step that has just ended. All such work of the disk
// pays from one account.
func (s *Scheduler) pauseAfter(began time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.awaitedAt) >= calmAfter {
		return 0
	}
	owed := max(s.restUntil.Sub(began), 0)
	pause := min(owed+(backgroundShare-1)*now.Sub(began), maxPause)
	s.restUntil = now.Add(pause)
	if pause < minPause {
		return 0
	}
	return pause
}

// Job is a piece of background work on one log, such as a cleaning, a move or an upload. It is for one goroutine.
type Job struct {
	s             *Scheduler
	appendedBytes func() int64
	// aheadBytes is how much more the job has done than catchUpFactor asks for, as of seenBytes.
	aheadBytes, seenBytes int64
	// diskBytes is the count of all appends to the disk, which last changed at busyAt.
	diskBytes int64
	busyAt    time.Time
}

// NewJob begins a job. appendedBytes returns how much the logs have got with which such jobs must keep up.
func (s *Scheduler) NewJob(appendedBytes func() int64) *Job {
	return &Job{s: s, appendedBytes: appendedBytes, seenBytes: appendedBytes(), diskBytes: s.appendedBytes.Load()}
}

// PauseAfter returns how long to pause after a step that has just read or written sizeBytes. A job that does not gain
// on its logs gets no pause, or it would never end.
func (j *Job) PauseAfter(began time.Time, sizeBytes int64) time.Duration {
	appended := j.appendedBytes()
	j.aheadBytes += sizeBytes - catchUpFactor*(appended-j.seenBytes)
	j.seenBytes = appended
	if j.aheadBytes <= 0 {
		return 0
	}
	return j.s.pauseAfter(began)
}

// Competes reports whether the job should leave processor time to clients: it has gained on its logs, and somebody has
// lately appended to the disk. Call it after PauseAfter.
func (j *Job) Competes() bool {
	if appended := j.s.appendedBytes.Load(); appended != j.diskBytes {
		j.diskBytes = appended
		j.busyAt = time.Now()
	}
	return j.aheadBytes > 0 && time.Since(j.busyAt) < calmAfter
}
