package scheduler

import (
	"sync"
	"time"
)

// A backlog that throttles its writers hovers around the limit, so it counts from 5/6 of it. That is well above the half
// at which logs that catch up are throttled, for which nobody waits.
const throttlingBacklog = backlogTime * 5 / 6

// meter collects what TakeLoad returns. Its mu is a leaf.
type meter struct {
	mu sync.Mutex
	// waits counts the fsyncs that somebody has waited for, and waited is their time, with their steps.
	waits  int
	waited time.Duration
	// takenBytes of Scheduler.appendedBytes were reported at takenAt.
	takenBytes int64
	takenAt    time.Time
}

func (m *meter) noteWait(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waits++
	m.waited += d
}

// TakeLoad returns how the disk has coped since the last call: the mean time of the fsyncs that somebody has waited for,
// the backlog if it throttles writers, and how long the disk needs for the bytes that were appended.
func (s *Scheduler) TakeLoad() (waited, throttling, work time.Duration) {
	b := s.backlog(2)
	timeFor := func(sizeBytes int64) time.Duration {
		return time.Duration(float64(sizeBytes) / float64(b.limitBytes) * float64(backlogTime))
	}
	m := &s.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	now, appendedBytes := time.Now(), s.appendedBytes.Load()
	waited, work = m.waited/time.Duration(max(1, m.waits)), timeFor(appendedBytes-m.takenBytes)
	if backlog := timeFor(b.limitBytes/2 + b.excessBytes); backlog >= throttlingBacklog {
		// The limit follows an estimate of the rate. A disk that has just taken more than that is faster by as much.
		throttling = time.Duration(float64(backlog) / max(1, float64(work)/float64(max(1, now.Sub(m.takenAt)))))
	}
	m.waits, m.waited, m.takenBytes, m.takenAt = 0, 0, appendedBytes, now
	return waited, throttling, work
}
