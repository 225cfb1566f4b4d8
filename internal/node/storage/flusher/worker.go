package flusher

import (
	"maps"
	"runtime"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// work syncs slots from the queue until it is empty or the loop has failed.
func (l *Loop) work() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) > 0 && l.failed == nil {
		l.syncSlot(l.dequeue())
	}
	l.workers--
	if l.workers == 0 {
		l.idle.Broadcast()
	}
}

// dequeue takes the oldest slot from the queue. The place of the last one is used again, so that a lone
// request allocates nothing.
func (l *Loop) dequeue() *slot {
	s := l.queue[0]
	l.queue[0] = nil
	if len(l.queue) == 1 {
		l.queue = l.queue[:0]
	} else {
		l.queue = l.queue[1:]
	}
	return s
}

// syncSlot syncs one log and reports the result. The caller holds l.mu; syncSlot releases
// it during the sync and the callbacks.
//
// The order of the calls matters. FlushUpTo comes before Sync, because an append may land
// in between or during the fsync, and an fsync is only sure to cover what was written
// before it began. If the end were read afterwards, we would acknowledge appends that are
// not on disk.
func (l *Loop) syncSlot(s *slot) {
	s.queued, s.syncing, s.since = false, true, time.Now()
	requests, waiters, weight := s.requests, s.waiters, s.weight
	s.requests, s.waiters, s.weight = 0, nil, 0
	l.dirtyBytes -= s.dirtyBytes
	s.dirtyBytes = 0
	start := s.since
	l.mu.Unlock()

	// Start the writing for this log, so that the file system's journal can take the data
	// of several logs in one commit. Then let other goroutines run once: appends that are
	// ready join this fsync. With nothing else to run this costs nothing. Without it, an
	// append that waits for a page under writeback can miss fsync after fsync, and each
	// serves one client only.
	s.f.WriteOut()
	runtime.Gosched()
	upTo := s.f.FlushUpTo()
	err := s.f.Sync()
	if _, relays := s.f.(Relay); l.o.Observer != nil && !relays {
		l.o.Observer.Synced(time.Since(start), requests, err)
	}

	l.mu.Lock()
	s.syncing = false
	l.weight -= weight
	if l.failed == nil && vfs.MayRepeatSync(err) {
		s.requests += requests
		s.waiters = append(waiters, s.waiters...)
		l.postpone(s, err)
		l.takeTurns()
		return
	}
	if err != nil && l.failed == nil {
		l.fail(err)
	}
	if l.failed != nil {
		err = l.failed
	} else {
		l.stats.Syncs++
		s.durable, s.news = upTo, true
		l.requeue(s)
		l.takeTurns()
	}
	for _, w := range waiters {
		w <- err
	}
	l.tell(s)
}

// postpone schedules another attempt after openRetry. If the loop is closing, it gives up
// and reports err to those who wait.
func (l *Loop) postpone(s *slot, err error) {
	l.leaveLine(s)
	l.weight -= s.weight
	s.queued, s.weight = false, 0
	if !l.closing {
		l.deferTo(s, time.Now().Add(openRetry))
		return
	}
	l.notOpened = err
	for _, w := range s.waiters {
		w <- err
	}
	s.waiters = nil
	l.tell(s)
}

// requeue puts a slot back in the queue if it was requested during its sync. The next
// sync may begin while the callback for this one still runs.
func (l *Loop) requeue(s *slot) {
	if s.queued {
		s.queued = false
		l.enqueue(s)
	}
}

// tell calls OnDurable or OnFailed until there is nothing new to report, and then forgets
// the slot if it is idle. Only one goroutine at a time does this for a slot: another one
// that finds notifying set returns, and the first one reports its news too. This keeps
// the calls for one log in order.
func (l *Loop) tell(s *slot) {
	if s.notifying {
		return
	}
	s.notifying = true
	for {
		switch {
		case l.offlineTold && !s.failTold:
			err := l.failed
			s.failTold = true
			l.mu.Unlock()
			s.f.OnFailed(err)
			l.mu.Lock()
		case l.failed == nil && s.news:
			upTo := s.durable
			s.news = false
			l.mu.Unlock()
			s.f.OnDurable(upTo)
			l.mu.Lock()
		default:
			s.notifying = false
			l.forget(s)
			return
		}
	}
}

func (l *Loop) forget(s *slot) {
	owedFailure := l.failed != nil && !s.failTold
	if !s.queued && !s.syncing && !s.deferred && s.turn == nil && !owedFailure && l.slots[s.f] == s {
		delete(l.slots, s.f)
		if l.failed == nil && len(l.spare) < l.o.Parallel { // fail may still hold the slot
			*s = slot{}
			l.spare = append(l.spare, s)
		}
	}
}

// fail stops the loop for good; the package comment explains why an fsync is never
// retried. It returns the error to everyone who waits in Flush, takes the data directory
// offline, and then calls OnFailed for each log that had something to sync. The caller
// holds l.mu.
func (l *Loop) fail(err error) {
	l.failed = err
	l.queue, l.deferred, l.dirtyBytes = nil, nil, 0
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	for _, s := range l.slots {
		for _, w := range s.waiters {
			w <- err
		}
		s.waiters = nil
		s.queued, s.deferred = false, false
		l.leaveLine(s)
	}
	if l.o.OnOffline != nil {
		l.mu.Unlock()
		l.o.OnOffline(err)
		l.mu.Lock()
	}
	l.offlineTold = true
	for _, s := range slices.Collect(maps.Values(l.slots)) {
		if !s.syncing { // tell runs for the others when their sync returns
			l.tell(s)
		}
	}
}

// spawnTeller answers a request to a stopped loop with OnFailed, on a new goroutine: the
// caller may hold the log's lock, which OnFailed may need.
func (l *Loop) spawnTeller(s *slot) {
	if s.failTold {
		s.failTold = false // each later request gets its own OnFailed
	}
	l.workers++
	go func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.tell(s)
		l.workers--
		if l.workers == 0 {
			l.idle.Broadcast()
		}
	}()
}
