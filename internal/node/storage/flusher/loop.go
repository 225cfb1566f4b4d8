package flusher

import (
	"container/list"
	"errors"
	"sync"
	"time"
)

// ErrClosed is the error that OnFailed and Flush report after Close.
var ErrClosed = errors.New("the flusher is closed")

// DefaultParallel is how many files of one data directory are fsynced at once. That is
// enough for the file system's journal to merge them, and leaves the disk time for other
// work.
const DefaultParallel = 16

// openRetry is the wait before the next attempt when a sync found no descriptor or no
// memory to open a file. A new request does not wait for it.
const openRetry = 100 * time.Millisecond

// Flushable is the loop's view of a log. Use a pointer type: the loop keeps it as a map
// key.
type Flushable interface {
	// FlushUpTo returns the offset that the next Sync makes durable (exclusive).
	// It is called immediately before Sync.
	FlushUpTo() int64
	// WriteOut starts writing to disk what a Sync would write now. It does not wait.
	WriteOut()
	// Sync fsyncs everything below FlushUpTo, older files first. After an error the loop
	// never syncs again. The exception is an fsync that never began
	// (vfs.MayRepeatSync): then the loop calls Sync again a little later.
	Sync() error
	// OnDurable reports that everything below offset is on disk. It follows each
	// successful sync; two syncs in quick succession may share one call. The offset is
	// lower than the last one only if FlushUpTo was, after a truncation. OnDurable may
	// call the loop but must not wait for it.
	OnDurable(offset int64)
	// OnFailed reports that the loop has stopped and will make nothing durable any more.
	// It must not call Request or Defer again.
	OnFailed(err error)
}

// Relay is a Flushable whose Sync is no fsync, or more than one. The Observer is not told of it.
type Relay interface {
	Flushable
	Relays()
}

// Observer is told about each sync. Calls come from several goroutines.
type Observer interface {
	// Synced reports one sync: how long it took, how many requests it served,
	// and its error.
	Synced(took time.Duration, requests int, err error)
}

// Options configure a Loop.
type Options struct {
	// Parallel is the maximum number of syncs at a time; 0 means DefaultParallel.
	Parallel int
	// DirtyDelay is the longest time that Defer may put off a sync; 0 means 1 s.
	DirtyDelay time.Duration
	// DirtyBytes is how much deferred data may pile up before all of it is synced; 0
	// means 256 MiB.
	DirtyBytes int64
	// OnOffline is called once, with the first error, before any OnFailed. May be nil.
	OnOffline func(error)
	// Observer may be nil.
	Observer Observer
}

// Loop fsyncs the logs of one data directory; see the package comment.
type Loop struct {
	o Options
	// worker is l.work. A goroutine that starts from it needs no closure of its own.
	worker func()

	mu         sync.Mutex
	idle       *sync.Cond // workers reached zero
	slots      map[Flushable]*slot
	queue      []*slot // slots for a worker to take, oldest request first
	spare      []*slot // forgotten ones, for the next requests
	deferred   deadlines
	turns      list.List // of *slot: background syncs that are due, and have no room yet
	weight     int64     // of the background syncs that are queued or under way
	workers    int
	dirtyBytes int64       // of all deferred slots
	timer      *time.Timer // set while a slot is deferred
	timerAt    time.Time
	failed     error // first error, or ErrClosed
	closing    bool
	notOpened  error // error of a sync that was given up while closing
	// offlineTold is set when OnOffline has returned. OnFailed must wait for that.
	offlineTold bool
	stats       Stats
}

// slot is the loop's record of a log that has something to fsync or to report. The loop
// forgets it when there is nothing left to do.
//
// A slot is in the loop's queue if queued is set and syncing is not. If both are set, a
// request came during the fsync, and the slot enters the queue again when that fsync
// ends. A deferred slot waits for its deadline instead, and then for its turn; it is not queued.
type slot struct {
	f        Flushable
	queued   bool
	syncing  bool
	since    time.Time // start of the current sync
	requests int       // since the last sync began
	waiters  []chan error

	deferred   bool
	deadline   time.Time
	at         int // in Loop.deferred
	dirtyBytes int64

	turn   *list.Element // in Loop.turns, or nil
	weight int64         // its part of Loop.weight while it is queued

	notifying bool  // a goroutine is calling OnDurable or OnFailed
	durable   int64 // FlushUpTo of the last successful sync
	news      bool  // durable was not reported yet
	failTold  bool
}

// Stats describe the loop at one moment, for metrics and stall detection.
type Stats struct {
	Syncs      int64 // successful ones
	Requests   int64
	Queued     int           // logs waiting for a worker
	Syncing    int           // logs being synced
	DirtyBytes int64         // deferred, and no sync has begun
	OldestSync time.Duration // age of the oldest one still running
}

// New returns an idle loop.
func New(o Options) *Loop {
	if o.Parallel <= 0 {
		o.Parallel = DefaultParallel
	}
	if o.DirtyDelay <= 0 {
		o.DirtyDelay = time.Second
	}
	if o.DirtyBytes <= 0 {
		o.DirtyBytes = 256 << 20
	}
	l := &Loop{o: o, slots: map[Flushable]*slot{}}
	l.worker = l.work
	l.idle = sync.NewCond(&l.mu)
	return l
}

// Request asks for f to be synced as soon as possible. It returns at once;
// OnDurable or OnFailed follows on another goroutine.
func (l *Loop) Request(f Flushable) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.request(f, nil)
}

// Flush syncs f and waits. If it returns nil, everything that f held at the time of the
// call is on disk. The callbacks of f run too, possibly after Flush has returned.
func (l *Loop) Flush(f Flushable) error {
	done := make(chan error, 1)
	l.mu.Lock()
	if l.failed != nil {
		err := l.failed
		l.mu.Unlock()
		return err
	}
	l.request(f, done)
	l.mu.Unlock()
	return <-done
}

func (l *Loop) request(f Flushable, done chan error) {
	s := l.slotOf(f)
	if l.failed != nil {
		l.spawnTeller(s)
		return
	}
	l.stats.Requests++
	s.requests++
	if done != nil {
		s.waiters = append(s.waiters, done)
	}
	l.enqueue(s)
}

// Defer records that f has sizeBytes more to sync, but not at once. The sync becomes due
// after delay (at most DirtyDelay), or when DirtyBytes are waiting in all logs together. It then
// runs in the Background, unless a Request for f comes first.
func (l *Loop) Defer(f Flushable, delay time.Duration, sizeBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.slotOf(f)
	if l.failed != nil {
		l.spawnTeller(s)
		return
	}
	s.dirtyBytes += sizeBytes
	l.dirtyBytes += sizeBytes
	if s.queued || s.turn != nil {
		return
	}
	deadline := time.Now().Add(min(delay, l.o.DirtyDelay))
	if !s.deferred || deadline.Before(s.deadline) {
		l.deferTo(s, deadline)
	}
	if l.dirtyBytes >= l.o.DirtyBytes {
		l.enqueueDeferred(time.Time{})
	}
}

func (l *Loop) slotOf(f Flushable) *slot {
	s := l.slots[f]
	if s != nil {
		return s
	}
	if last := len(l.spare) - 1; last >= 0 {
		s = l.spare[last]
		l.spare = l.spare[:last]
	} else {
		s = &slot{}
	}
	s.f = f
	l.slots[f] = s
	return s
}

// enqueue puts a slot in the queue unless it is there already, and starts a worker if
// there may be one more. A slot that is being synced enters the queue when that sync
// ends.
func (l *Loop) enqueue(s *slot) {
	l.undefer(s)
	l.leaveLine(s)
	if s.queued {
		return
	}
	s.queued = true
	if s.syncing {
		return
	}
	l.queue = append(l.queue, s)
	if l.workers < l.o.Parallel {
		l.workers++
		go l.worker()
	}
}

// Err returns the error that stopped the loop, or nil while it runs.
func (l *Loop) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed
}

// Stats returns the loop's current figures.
func (l *Loop) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	st := l.stats
	st.Queued, st.DirtyBytes = len(l.queue)+l.turns.Len(), l.dirtyBytes
	var oldest time.Time
	for _, s := range l.slots {
		if s.syncing {
			st.Syncing++
			if oldest.IsZero() || s.since.Before(oldest) {
				oldest = s.since
			}
		}
	}
	if !oldest.IsZero() {
		st.OldestSync = time.Since(oldest)
	}
	return st
}

// Close syncs everything that was requested or deferred, waits until the callbacks have
// returned, and stops the loop. It returns the error that stopped the loop earlier, if
// any, or that of a sync for which no file could be opened.
func (l *Loop) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closing = true
	l.takeTurns()
	l.enqueueDeferred(time.Time{})
	for l.workers > 0 {
		l.idle.Wait()
	}
	if l.timer != nil {
		l.timer.Stop()
		l.timer = nil
	}
	if l.failed != nil {
		if errors.Is(l.failed, ErrClosed) {
			return nil
		}
		return l.failed
	}
	l.failed, l.offlineTold = ErrClosed, true
	return l.notOpened
}
