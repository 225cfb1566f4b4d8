package scheduler

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// backlogTime is how long the disk may need for all that is not durable. So much of a burst passes at the speed of
	// memory. It is less than the time after which a call counts as hanging, because a stop writes a tail at once.
	backlogTime = 3 * time.Second
	// The limit of the backlog has these bounds, and begins with the third value.
	minBacklogBytes, maxBacklogBytes, firstBacklogBytes = 8 << 20, 4 << 30, 256 << 20
	// maxHoldBack is the longest that one append delays the next. A producer has five requests under way, and waits
	// ten seconds at least.
	maxHoldBack = 2 * time.Second
	// recountAfter is the age up to which a count of the backlog is used again.
	recountAfter = 10 * time.Millisecond
)

// backlog is what the logs have appended and not made durable. It is counted from the logs themselves, and only when it
// may be large. So neither a truncation nor a deletion can leave bytes in it that no longer exist. Its mu is a leaf.
type backlog struct {
	limitBytes atomic.Int64
	// doneBytes of Scheduler.appendedBytes were not in the backlog at the last count.
	doneBytes atomic.Int64

	mu        sync.Mutex
	logs      []*Entry // had a tail at the last count, or have got one since
	countedAt time.Time
	// usualTailBytes is the size of the tail that the average byte of the backlog lies in.
	usualTailBytes int64
}

func (b *backlog) add(e *Entry) {
	if e.inBacklog.Load() || e.inBacklog.Swap(true) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.logs = append(b.logs, e)
}

// excess returns by how much the backlog exceeds one part in so many of its limit, and then backlog.usualTailBytes.
func (s *Scheduler) excess(parts int64) (excessBytes, usualTailBytes int64) {
	b := &s.backlog
	if s.appendedBytes.Load()-b.doneBytes.Load() <= b.limitBytes.Load()/parts {
		return 0, 0
	}
	usualTailBytes = s.countBacklog()
	sizeBytes := s.appendedBytes.Load() - b.doneBytes.Load()
	return max(0, sizeBytes-b.limitBytes.Load()/parts), usualTailBytes
}

// countBacklog forgets the logs without a tail, and returns backlog.usualTailBytes.
func (s *Scheduler) countBacklog() int64 {
	b := &s.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.countedAt) < recountAfter {
		return b.usualTailBytes
	}
	appendedBytes := s.appendedBytes.Load()
	var sizeBytes int64
	var squares float64
	b.logs = slices.DeleteFunc(b.logs, func(e *Entry) bool {
		e.inBacklog.Store(false) // first, so that either this count or the append itself keeps the log
		tailBytes := e.Log.TailBytes()
		sizeBytes += tailBytes
		squares += float64(tailBytes) * float64(tailBytes)
		return tailBytes == 0 || e.inBacklog.Swap(true)
	})
	b.doneBytes.Store(appendedBytes - sizeBytes)
	b.usualTailBytes = int64(squares / float64(max(1, sizeBytes)))
	b.countedAt = time.Now()
	return b.usualTailBytes
}

// excessFor gives a log that catches up half of the limit, so that the others need not wait.
func (s *Scheduler) excessFor(catchesUp bool) (excessBytes, usualTailBytes int64) {
	if catchesUp {
		return s.excess(2)
	}
	return s.excess(1)
}

// IsBehind reports whether the backlog exceeds its limit.
func (s *Scheduler) IsBehind(catchesUp bool) bool {
	excessBytes, _ := s.excessFor(catchesUp)
	return excessBytes > 0
}

// overdue returns how long the disk needs for the backlog beyond its limit, or 0 for a log that has little of it.
func (s *Scheduler) overdue(e *Entry, catchesUp bool) time.Duration {
	excessBytes, usualTailBytes := s.excessFor(catchesUp)
	if excessBytes == 0 || e.Log.TailBytes() < usualTailBytes/4 {
		return 0
	}
	return time.Duration(float64(excessBytes) / float64(s.backlog.limitBytes.Load()) * float64(backlogTime))
}

// HoldBack returns how long the writer of a log should wait before its next append.
func (s *Scheduler) HoldBack(e *Entry, catchesUp bool) time.Duration {
	return min(s.overdue(e, catchesUp), maxHoldBack)
}

// IsOverrun reports whether a log must get no append now. Its writers are so many that their longest pause is too short.
func (s *Scheduler) IsOverrun(e *Entry, catchesUp bool) bool {
	return s.overdue(e, catchesUp) > maxHoldBack
}
