package scheduler

import (
	"runtime"
	"time"
)

const (
	// maxRoundTailBytes is the longest tail that waits for a round. On a slow disk that is less: what fills its window.
	maxRoundTailBytes = 512 << 10
	// maxRoundWait is how long a round waits for the fsyncs of an earlier one, so that a file that hangs does not stop
	// the others.
	maxRoundWait = 20 * time.Millisecond
)

// roundState says which logs wait for a round, and when the round may begin.
//
// A producer has several requests under way, and sends the next ones when those are answered. If a log began its fsync
// with the first of them, the others would need a second fsync. So a round waits while segments of the round before are
// being fsynced, but only until it is as large as rounds have been lately. Then both share the disk's flushes.
type roundState struct {
	awaited, deferred []*Entry
	spare             []*Entry    // memory for the next list of awaited logs
	deferTimer        *time.Timer // set while deferred has logs that are not due
	deferredDue       bool
	demand            demand
	lingerTimer       *time.Timer

	inRound    bool       // a goroutine is sorting or writing a round
	long       []*Entry   // memory for syncLongTails; it belongs to that goroutine
	openRounds int        // rounds whose segments are being fsynced
	spareRound *openRound // memory for the next one
	// Rounds of long tails have had usualBytes lately.
	usualBytes int64
}

// openRound counts the logs of a round whose fsync has not ended. After maxRoundWait none counts.
type openRound struct {
	left  int
	timer *time.Timer
}

func (s *Scheduler) awaitRound(e *Entry, sizeBytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !e.awaited {
		e.awaited = true
		s.awaited = append(s.awaited, e)
	}
	s.demand.arrive(time.Now(), sizeBytes)
	s.startRound()
}

func (s *Scheduler) deferToRound(e *Entry, sizeBytes int64) {
	tooMuch := s.deferredBytes.Add(sizeBytes) >= min(maxDeferredBytes, s.tails.limitBytes.Load()/deferredParts)
	if e.deferred.Load() && !tooMuch {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !e.deferred.Swap(true) {
		s.deferred = append(s.deferred, e)
	}
	if tooMuch {
		s.releaseDeferred()
	} else if s.deferTimer == nil && !s.deferredDue && !s.stopped {
		s.deferTimer = time.AfterFunc(s.o.DeferDelay, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.releaseDeferred()
		})
	}
}

// releaseDeferred lets the next round take the deferred logs. The caller holds s.mu.
func (s *Scheduler) releaseDeferred() {
	if s.deferTimer != nil {
		s.deferTimer.Stop()
		s.deferTimer = nil
	}
	s.deferredBytes.Store(0)
	s.deferredDue = len(s.deferred) > 0
	s.startRound()
}

// startRound begins a round if one is due. The caller holds s.mu.
func (s *Scheduler) startRound() {
	hasWork := len(s.awaited) > 0 || s.deferredDue
	diskHasRoom := s.openRounds == 0 || s.openRounds == 1 && s.demand.pendingBytes >= s.usualBytes
	if hasWork && diskHasRoom && !s.inRound && !s.stopped && !s.lingers() {
		if s.lingerTimer != nil {
			s.lingerTimer.Stop()
		}
		s.inRound = true
		s.goroutines++
		go s.roundFunc()
	}
}

// lingers reports whether the next round should wait for more requests, and if so arms the timer that ends the wait.
// The caller holds s.mu.
func (s *Scheduler) lingers() bool {
	until, ok := s.demand.lingersUntil()
	if !ok || s.closing {
		return false
	}
	left := time.Until(until)
	switch {
	case left <= 0:
		return false
	case s.lingerTimer == nil:
		s.lingerTimer = time.AfterFunc(left, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.startRound()
		})
	default:
		s.lingerTimer.Reset(left)
	}
	return true
}

// runRound serves a round, and tells its logs. The next round may begin while it tells them.
func (s *Scheduler) runRound() {
	runtime.Gosched() // appends that are ready to run join the round; a timer would be too coarse for that
	journaled, err := s.serveRound()
	if err != nil {
		s.fail(err)
	}
	s.mu.Lock()
	s.inRound = false
	s.startRound()
	s.mu.Unlock()
	for _, e := range journaled {
		e.Log.OnDurable()
	}
	clear(journaled[:cap(journaled)])
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spare = journaled[:0]
	s.goroutineEnds()
}

// RunRound serves a round in the caller's goroutine, and fsyncs no segment. It is for tests, after Close.
func (s *Scheduler) RunRound(deferredToo bool) error {
	s.mu.Lock()
	s.deferredDue = deferredToo
	s.mu.Unlock()
	_, err := s.serveRound()
	return err
}

// serveRound sends each log that is due on its path. It returns the logs that the journal has made durable.
func (s *Scheduler) serveRound() (journaled []*Entry, err error) {
	logs, awaited, requests := s.takeDue()
	paths, fsyncLatency := s.measure()
	logs, awaited = s.syncLongTails(logs, awaited, paths)
	j := s.Journal
	j.mu.Lock()
	defer j.mu.Unlock()
	limits := tailLimits{awaited, paths.shortBytes}
	copies := j.copiers.copyAhead(logs, s.o.Copiers, limits)
	journaled = logs[:0]
	for i, e := range logs {
		isAwaited := i < awaited
		var ahead *tailCopy
		if i < len(copies) {
			ahead = &copies[i]
		}
		switch j.add(e, isAwaited, limits.at(i), ahead) {
		case copied:
			journaled = append(journaled, e)
		case roundIsFull:
			s.putBack(e, isAwaited)
		case refused:
			s.syncSegments(e, isAwaited)
		case alreadyDurable:
		}
	}
	s.startWriteBehind(journaled, 2*int64(j.round.SizeBytes()))
	began := time.Now()
	sizeBytes, err := j.write(requests)
	for _, e := range journaled {
		if sizeBytes > 0 {
			e.Log.OnJournaled()
		} else if err == nil {
			s.Sync(e)
		}
	}
	if sizeBytes == 0 {
		return journaled[:0], err
	}
	s.noteCommit(began, requests, fsyncLatency)
	return journaled, nil
}

func (s *Scheduler) noteCommit(began time.Time, requests int, fsyncLatency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.demand.commit(began, time.Now(), requests, fsyncLatency)
}

// tailLimits are the longest tails that a round takes of its logs, of which the awaited ones come first.
type tailLimits struct {
	awaited    int
	shortBytes int64
}

func (l tailLimits) at(i int) int64 {
	if i < l.awaited {
		return pipelineBytes // the tail may have grown since the round looked at it
	}
	return l.shortBytes
}

// measure returns what a round must know about the disk and its load.
func (s *Scheduler) measure() (paths pathLimits, fsyncLatency time.Duration) {
	s.mu.Lock()
	inFlightBytes := int64(s.demand.inFlightBytes)
	s.mu.Unlock()
	s.gate.with(func(w *window, now time.Time) {
		paths, fsyncLatency = w.pathLimits(now, inFlightBytes), w.latency.usual()
	})
	return paths, fsyncLatency
}

// syncLongTails begins the fsyncs of those awaited logs that the journal does not take. It returns the other logs, and
// how many at their front are awaited. It may block on the disk, so it runs without Journal.mu.
func (s *Scheduler) syncLongTails(logs []*Entry, awaited int, paths pathLimits) (others []*Entry, othersAwaited int) {
	long := s.long[:0]
	others = logs[:0]
	for i, e := range logs {
		if i < awaited && !e.takesJournal(paths) {
			long = append(long, e)
		} else {
			others = append(others, e)
		}
	}
	s.syncTogether(long)
	clear(long)
	s.long = long
	return others, awaited - len(long)
}

// takesJournal reports whether the tail of an awaited log is worth writing twice.
func (e *Entry) takesJournal(paths pathLimits) bool {
	tailBytes := e.Log.TailBytes()
	return tailBytes == 0 || paths.takesJournal(tailBytes, e.averageTail.note(tailBytes))
}

// takeDue returns the logs of a round, each once, how many at their front are awaited, and by how many appends.
func (s *Scheduler) takeDue() (logs []*Entry, awaited, requests int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	logs, awaited, requests = s.awaited, len(s.awaited), s.demand.take()
	s.awaited, s.spare = s.spare, nil
	if awaited > 0 {
		s.awaitedAt = time.Now()
	}
	if s.deferredDue {
		for _, e := range s.deferred {
			e.deferred.Store(false)
			if !e.awaited {
				logs = append(logs, e)
			}
		}
		s.deferred, s.deferredDue = nil, false
	}
	for _, e := range logs[:awaited] {
		e.awaited = false
	}
	return logs, awaited, requests
}

// putBack leaves a log to the next round.
func (s *Scheduler) putBack(e *Entry, isAwaited bool) {
	if isAwaited {
		s.awaitRound(e, 0)
		return
	}
	s.deferToRound(e, 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.releaseDeferred()
}

// syncTogether begins the fsyncs of the long tails of a round.
func (s *Scheduler) syncTogether(logs []*Entry) {
	if len(logs) == 0 {
		return
	}
	var sizeBytes int64
	for _, e := range logs {
		sizeBytes += e.Log.TailBytes()
		if e.Log.UnwrittenBytes() <= 2*s.roundTailBytes.Load() { // the tail may have grown, and then needs steps
			e.Log.WriteOut() // all of them before the first flush of the disk
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The largest round of late, a little less each time, so that the size follows a load that shrinks.
	s.usualBytes = max(sizeBytes, s.usualBytes) * 15 / 16
	round := s.newOpenRound(len(logs))
	for _, e := range logs {
		s.leaveRound(e.round, 1)
		e.round = round
		e.requests++
		s.queueFsync(e)
	}
}

// newOpenRound begins to wait for the fsyncs of so many logs. The caller holds s.mu.
func (s *Scheduler) newOpenRound(logs int) *openRound {
	s.openRounds++
	if round := s.spareRound; round != nil {
		s.spareRound = nil
		round.left = logs
		round.timer.Reset(maxRoundWait)
		return round
	}
	round := &openRound{left: logs}
	round.timer = time.AfterFunc(maxRoundWait, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.leaveRound(round, round.left)
	})
	return round
}

// leaveRound notes that a round waits for some logs less. The round may be nil. The caller holds s.mu.
func (s *Scheduler) leaveRound(round *openRound, logs int) {
	if round == nil || round.left == 0 {
		return
	}
	round.left -= logs
	if round.left > 0 {
		return
	}
	if round.timer.Stop() { // so neither a log nor the timer has the round any more
		s.spareRound = round
	}
	s.openRounds--
	s.startRound()
}
