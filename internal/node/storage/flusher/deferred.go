package flusher

import (
	"container/heap"
	"time"
)

// deadlines is a heap of the deferred slots, so that a timer looks only at those that are due.
type deadlines []*slot

func (d deadlines) Len() int           { return len(d) }
func (d deadlines) Less(i, j int) bool { return d[i].deadline.Before(d[j].deadline) }

func (d deadlines) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].at, d[j].at = i, j
}

func (d *deadlines) Push(x any) {
	s := x.(*slot)
	s.at, *d = len(*d), append(*d, s)
}

func (d *deadlines) Pop() any {
	last := len(*d) - 1
	s := (*d)[last]
	(*d)[last], *d = nil, (*d)[:last]
	return s
}

// deferTo has s queued at deadline, whatever deadline it had.
func (l *Loop) deferTo(s *slot, deadline time.Time) {
	l.undefer(s)
	s.deferred, s.deadline = true, deadline
	heap.Push(&l.deferred, s)
	l.wakeAt(deadline)
}

func (l *Loop) undefer(s *slot) {
	if s.deferred {
		s.deferred = false
		heap.Remove(&l.deferred, s.at)
	}
}

func (l *Loop) wakeAt(t time.Time) {
	if l.timer != nil && !t.Before(l.timerAt) {
		return
	}
	if l.timer != nil {
		l.timer.Stop()
	}
	l.timerAt = t
	l.timer = time.AfterFunc(time.Until(t), l.onTimer)
}

func (l *Loop) onTimer() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed != nil {
		return
	}
	l.timer = nil
	l.enqueueDeferred(time.Now())
}

// enqueueDeferred lines up the deferred slots whose deadline has passed, or all of them if
// now is zero. It sets the timer for the others.
func (l *Loop) enqueueDeferred(now time.Time) {
	for len(l.deferred) > 0 {
		s := l.deferred[0]
		if !now.IsZero() && s.deadline.After(now) {
			l.wakeAt(s.deadline)
			return
		}
		l.lineUp(s)
	}
}
