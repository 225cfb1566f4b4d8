package scheduler

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// recountAfter is the age up to which a count of the tails is used again.
const recountAfter = 10 * time.Millisecond

// tails is the engine of the backlog. It counts the logs themselves, and only when the backlog may be large. So neither
// a truncation nor a deletion can leave bytes in it that no longer exist. Its mu is a leaf.
type tails struct {
	limitBytes atomic.Int64
	// doneBytes of Scheduler.appendedBytes were not in the backlog at the last count.
	doneBytes atomic.Int64

	mu        sync.Mutex
	logs      []*Entry // had a tail at the last count, or have got one since
	countedAt time.Time
	sum       tailSum
}

func (t *tails) add(e *Entry) {
	if e.inBacklog.Load() || e.inBacklog.Swap(true) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.logs = append(t.logs, e)
}

// backlog compares the tails with one part in so many of the limit.
func (s *Scheduler) backlog(parts int64) backlog {
	b := backlog{limitBytes: s.tails.limitBytes.Load()}
	excess := func() int64 { return s.appendedBytes.Load() - s.tails.doneBytes.Load() - b.limitBytes/parts }
	if excess() > 0 {
		b.usualTailBytes = s.countTails()
		b.excessBytes = excess()
	}
	return b
}

// countTails forgets the logs without a tail, and returns backlog.usualTailBytes.
func (s *Scheduler) countTails() int64 {
	t := &s.tails
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.countedAt) >= recountAfter {
		appendedBytes := s.appendedBytes.Load()
		t.sum = tailSum{}
		t.logs = slices.DeleteFunc(t.logs, func(e *Entry) bool {
			e.inBacklog.Store(false) // first, so that either this count or the append itself keeps the log
			tailBytes := e.Log.TailBytes()
			t.sum.add(tailBytes)
			return tailBytes == 0 || e.inBacklog.Swap(true)
		})
		t.doneBytes.Store(appendedBytes - t.sum.sizeBytes)
		t.countedAt = time.Now()
	}
	return t.sum.usualBytes()
}

// backlogFor gives a log that catches up half of the limit, so that the others need not wait.
func (s *Scheduler) backlogFor(catchesUp bool) backlog {
	if catchesUp {
		return s.backlog(2)
	}
	return s.backlog(1)
}

// IsBehind reports whether the backlog exceeds its limit.
func (s *Scheduler) IsBehind(catchesUp bool) bool { return s.backlogFor(catchesUp).excessBytes > 0 }

// HoldBack returns how long the writer of a log should wait before its next append.
func (s *Scheduler) HoldBack(e *Entry, catchesUp bool) time.Duration {
	return min(s.backlogFor(catchesUp).overdue(e.Log.TailBytes()), maxHoldBack)
}

// IsOverrun reports whether a log must get no append now. Its writers are so many that their longest pause is too short.
func (s *Scheduler) IsOverrun(e *Entry, catchesUp bool) bool {
	return s.backlogFor(catchesUp).overdue(e.Log.TailBytes()) > maxHoldBack
}
