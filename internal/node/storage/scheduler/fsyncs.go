package scheduler

import (
	"runtime"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const (
	// maxFsyncs is how many logs are fsynced at once. That is enough for the file system's journal to merge them.
	maxFsyncs = 16
	// maxBackgroundBytes limits the background fsyncs that are under way, so that long ones end one after the other.
	maxBackgroundBytes = 12 << 20
	// Each background fsync counts with its tail, within these bounds. The lower one leaves some of maxFsyncs to awaited
	// logs. With the upper one, the disk has a second file to write while the first is flushed.
	minWeightBytes, maxWeightBytes = 1 << 20, maxBackgroundBytes / 2
	// retryDelay follows an fsync that could not begin. A new request does not wait for it.
	retryDelay = 100 * time.Millisecond
)

// fsyncState has the logs that wait for an fsync of their segments. A log that becomes awaited enters the first queue
// and stays in the second. So a queue may have logs that are served already, which nextFsync skips.
type fsyncState struct {
	awaitedFsyncs, backgroundFsyncs []*Entry
	starting                        []fsync // each waits for its new goroutine
	fsyncs                          int     // under way
	backgroundBytes                 int64   // weight of the background fsyncs that are under way
}

// fsync is the fsync of one log, with what has waited for it.
type fsync struct {
	entry       *Entry
	requests    int32
	round       *openRound
	weightBytes int64
}

// Sync has the segments of a log fsynced as soon as possible. It returns at once.
func (s *Scheduler) Sync(e *Entry) { s.syncSegments(e, true) }

// SyncInBackground is like Sync for a log that nobody waits for. It leaves a log alone that a round is going to serve.
func (s *Scheduler) SyncInBackground(e *Entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !e.awaited && !e.deferred.Load() {
		s.queueFsync(e)
	}
}

func (s *Scheduler) syncSegments(e *Entry, isAwaited bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isAwaited {
		e.requests++
	}
	s.queueFsync(e)
}

// queueFsync puts a log into the queue that its requests call for. The caller holds s.mu.
func (s *Scheduler) queueFsync(e *Entry) {
	wasQueued := e.queued
	e.queued = true
	switch {
	case e.syncing, s.stopped:
		return
	case e.requests > 0 && (!wasQueued || e.requests == 1):
		s.awaitedFsyncs = append(s.awaitedFsyncs, e)
	case !wasQueued:
		s.backgroundFsyncs = append(s.backgroundFsyncs, e)
	}
	s.startFsyncs()
}

// queueFsyncAfter calls queueFsync after a delay, unless such a call is on its way. The caller holds s.mu.
func (s *Scheduler) queueFsyncAfter(e *Entry, delay time.Duration) {
	if e.timed || s.stopped {
		return
	}
	e.timed = true
	time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		e.timed = false
		s.queueFsync(e)
	})
}

// startFsyncs begins as many fsyncs as there is room for. The caller holds s.mu.
func (s *Scheduler) startFsyncs() {
	for s.fsyncs < maxFsyncs && !s.stopped {
		e := s.nextFsync()
		if e == nil {
			return
		}
		var weightBytes int64
		if e.requests > 0 {
			s.awaitedAt = time.Now()
		} else {
			weightBytes = min(max(e.Log.TailBytes(), minWeightBytes), maxWeightBytes)
		}
		s.backgroundBytes += weightBytes
		s.fsyncs++
		s.goroutines++
		s.starting = append(s.starting, fsync{e, e.requests, e.round, weightBytes})
		go s.fsyncFunc()
		e.queued, e.syncing = false, true
		e.requests, e.round = 0, nil
	}
}

// nextFsync takes the log whose turn it is from its queue, or returns nil. The caller holds s.mu.
func (s *Scheduler) nextFsync() *Entry {
	for {
		queue := &s.awaitedFsyncs
		hasRoom := len(*queue) == 0 && (s.backgroundBytes < maxBackgroundBytes || s.closing)
		starves := s.backgroundBytes == 0 && len(s.backgroundFsyncs) > 0 // their records were promised an fsync too
		if hasRoom || starves {
			queue = &s.backgroundFsyncs
		}
		if len(*queue) == 0 {
			return nil
		}
		if e := takeFirst(queue); e.queued && !e.syncing {
			return e
		}
	}
}

// takeFirst takes the oldest item from a queue. The place of the last one is used again, so that a lone request
// allocates nothing.
func takeFirst[T *Entry | *step | fsync](queue *[]T) (first T) {
	items := *queue
	first, items[0] = items[0], first
	if len(items) == 1 {
		*queue = items[:0]
	} else {
		*queue = items[1:]
	}
	return first
}

// hasRequests reports whether somebody waits for the next fsync of a log, and so for the one that is under way.
func (s *Scheduler) hasRequests(e *Entry) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.requests > 0
}

// syncRest is the fsync after the steps.
func (s *Scheduler) syncRest(e *Entry, steps flush, isAwaited bool) error {
	began := time.Now()
	hasTail, restBytes := e.Log.TailBytes() > 0, e.Log.UnwrittenBytes()
	showsLatency := restBytes <= minWindowBytes && s.gate.isEmpty()
	e.Log.WriteOut() // the file system's journal can then take several logs in one commit
	// Without this turn, an append that waits for a page under writeback can miss fsync after fsync, and each of them
	// serves one client only.
	runtime.Gosched()
	if err := e.Log.Sync(); err != nil {
		return err
	}
	if hasTail && (steps.sizeBytes == 0 || time.Since(began) <= 4*steps.busy) { // otherwise it has done the work of the steps
		s.gate.noteFsync(began, isAwaited, showsLatency)
	}
	s.endFlush(began, steps, restBytes)
	return nil
}

// runFsync runs the fsync of one log, and tells the log. Its next fsync may begin meanwhile.
func (s *Scheduler) runFsync() {
	s.mu.Lock()
	f := takeFirst(&s.starting)
	s.mu.Unlock()
	e := f.entry
	stepsBegan := time.Now()
	steps, err := s.writeInSteps(e, func() bool { return f.requests > 0 || s.hasRequests(e) })
	began := time.Now()
	if err == nil {
		err = s.syncRest(e, steps, f.requests > 0)
	}
	if f.requests > 0 {
		s.meter.noteWait(time.Since(stepsBegan))
	}
	s.observe(began, int(f.requests), err)
	if err != nil && !vfs.MayRepeatSync(err) {
		s.fail(err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.goroutineEnds()
	again := e.queued
	e.queued, e.syncing = false, false
	s.fsyncs--
	s.backgroundBytes -= f.weightBytes
	s.leaveRound(f.round, 1)
	if err != nil {
		e.requests += f.requests
		s.leaveRound(e.round, 1)
		e.round = nil
		s.queueFsyncAfter(e, retryDelay)
	} else if again {
		s.queueFsync(e)
	}
	s.startFsyncs()
	if err == nil && s.failed == nil {
		s.mu.Unlock()
		e.Log.OnDurable()
		s.mu.Lock()
	}
}
