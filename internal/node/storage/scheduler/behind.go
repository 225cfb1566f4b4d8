package scheduler

import "sync/atomic"

// writeBehind hands journaled logs to the disk in steps. Otherwise a checkpoint would write all that the journal has at
// once, and rounds would wait behind that.
//
// It runs beside a round's fsync, while the producers wait anyway, so it delays neither their responses nor their next
// appends. The kernel may block it, so only one goroutine runs at a time.
type writeBehind struct {
	running atomic.Bool
	// These belong to whoever has set running.
	logs      []*Entry
	sizeBytes int64
}

// startWriteBehind begins to write about sizeBytes of the logs, if any of them is behind.
func (s *Scheduler) startWriteBehind(logs []*Entry, sizeBytes int64) {
	b := &s.behind
	if !b.running.CompareAndSwap(false, true) {
		return
	}
	b.logs, b.sizeBytes = b.logs[:0], sizeBytes
	for _, e := range logs {
		if e.Log.IsBehind() {
			b.logs = append(b.logs, e)
		}
	}
	if len(b.logs) > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.stopped {
			s.goroutines++
			go s.behindFunc()
			return
		}
	}
	b.running.Store(false)
}

func (s *Scheduler) runWriteBehind() {
	b := &s.behind
	for i := 0; i < len(b.logs) && b.sizeBytes > 0; i++ {
		b.sizeBytes -= b.logs[i].Log.WriteBehind()
	}
	clear(b.logs)
	b.running.Store(false)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.goroutineEnds()
}
