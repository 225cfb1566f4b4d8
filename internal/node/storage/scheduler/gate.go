package scheduler

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// wantedFor is how long the window stays small after somebody has waited for a small write.
	wantedFor = 10 * time.Second
	// stepLapses is how long a step keeps its place, so that a file that hangs does not stop the others.
	stepLapses = time.Second
)

// gate is the engine of a window: it has the clock and the lock, and makes steps wait. Its mu is a leaf.
type gate struct {
	// wantedUntil is a time since began.
	began       time.Time
	wantedUntil atomic.Int64
	users       atomic.Int64

	mu     sync.Mutex
	window window
}

// want notes that somebody waits for a small write, or is about to.
func (g *gate) want() { g.wantedUntil.Store(int64(time.Since(g.began) + wantedFor)) }

func (g *gate) isWanted() bool { return int64(time.Since(g.began)) < g.wantedUntil.Load() }

// with calls use under the lock, and then starts the steps that have room.
func (g *gate) with(use func(w *window, now time.Time)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w, now := &g.window, time.Now()
	w.isWanted, w.users = g.isWanted(), g.users.Load()
	use(w, now)
	for st := w.admit(now); st != nil; st = w.admit(now) {
		close(st.admitted)
	}
}

// begin waits until the window has room for a step, which may get less than maxBytes. Call end after the step.
func (g *gate) begin(d direction, maxBytes int64, isAwaited bool) (sizeBytes int64, end func(movedBytes int64, f *flush)) {
	st := &step{sizeBytes: maxBytes, direction: d, admitted: make(chan struct{})}
	g.with(func(w *window, _ time.Time) { w.enqueue(st, isAwaited) })
	<-st.admitted
	st.began = time.Now()
	lapse := time.AfterFunc(stepLapses, func() { g.with(func(*window, time.Time) { st.leave() }) })
	return st.sizeBytes, func(movedBytes int64, f *flush) {
		lapse.Stop()
		g.with(func(w *window, now time.Time) { w.end(now, st, movedBytes, f) })
	}
}

// stepBytes returns the largest step of a write.
func (g *gate) stepBytes() (sizeBytes int64) {
	g.with(func(w *window, _ time.Time) { sizeBytes = w.sizeBytes(writing) })
	return sizeBytes
}

// isEmpty reports whether the window has no step in flight.
func (g *gate) isEmpty() (isEmpty bool) {
	g.with(func(w *window, _ time.Time) { isEmpty = w.inFlightBytes == 0 })
	return isEmpty
}

// noteFsync takes an fsync that had something to write. It shows the disk's latency if it had little to wait for.
func (g *gate) noteFsync(began time.Time, isAwaited, showsLatency bool) {
	g.with(func(w *window, now time.Time) {
		if showsLatency {
			w.latency.note(now, now.Sub(began))
		}
		if isAwaited && w.isWanted {
			w.reads.noteFsync(now, began, w.cpuWait)
		}
	})
}
