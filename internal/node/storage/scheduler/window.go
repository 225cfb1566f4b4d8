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

// direction says whether a step reads or writes.
type direction uint8

const (
	writing direction = iota
	reading
)

// window limits how much of all long writes and cold reads is in the disk's queue. It measures the disk by them.
//
// Steps that somebody waits for go first, but each backgroundShare-th step is one of the others. Its mu is a leaf.
type window struct {
	// wantedUntil is a time since began.
	began       time.Time
	wantedUntil atomic.Int64
	users       atomic.Int32 // goroutines that are making steps

	mu                  sync.Mutex
	awaited, background []*step
	overtaken           int // awaited steps that have begun since the last other one
	underWayBytes       int64
	costs               [2]byteCost // by direction
	latency             latency
	rate                lastingRate // of writes
	// cpuWait is how long a goroutine lately waits for a processor. A step does so twice, and that is not the disk's time.
	cpuWait time.Duration
	lastEnd time.Time
}

// step is a part of a long write or read.
type step struct {
	sizeBytes         int64
	direction         direction
	admitted          chan struct{}
	admittedAt, began time.Time
	lapse             *time.Timer
	hasPlace          bool
}

// want notes that somebody waits for a small write, or is about to.
func (w *window) want() { w.wantedUntil.Store(int64(time.Since(w.began) + wantedFor)) }

func (w *window) isWanted() bool { return int64(time.Since(w.began)) < w.wantedUntil.Load() }

// sizeBytes is how much may be under way. The caller holds w.mu.
func (w *window) sizeBytes(d direction) int64 {
	takes := windowTime(w.isWanted(), w.latency.usual()+2*w.cpuWait)
	maxBytes := min(maxWantedBytes*int64(takes)/int64(wantedWindow), maxWindowBytes)
	return w.costs[d].bytesIn(takes, minWindowBytes, maxBytes)
}

// stepBytes returns the largest step.
func (w *window) stepBytes(d direction) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.sizeBytes(d)
}

// begin waits until the window has room for a step, which may get less than maxBytes. Call end after it.
func (w *window) begin(d direction, maxBytes int64, isAwaited bool) *step {
	st := &step{sizeBytes: maxBytes, direction: d, admitted: make(chan struct{})}
	w.mu.Lock()
	if isAwaited {
		w.awaited = append(w.awaited, st)
	} else {
		w.background = append(w.background, st)
	}
	w.admit()
	w.mu.Unlock()
	<-st.admitted
	st.began = time.Now()
	st.lapse = time.AfterFunc(stepLapses, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.leave(st)
	})
	return st
}

// admit lets the steps begin that have room. The caller holds w.mu.
func (w *window) admit() {
	for len(w.awaited)+len(w.background) > 0 {
		queue, overtaken := &w.awaited, min(w.overtaken+1, backgroundShare)
		if len(w.awaited) == 0 || len(w.background) > 0 && overtaken == backgroundShare {
			queue, overtaken = &w.background, 0
		}
		next := (*queue)[0]
		roomBytes := w.sizeBytes(next.direction)
		if w.underWayBytes > roomBytes*2/3 { // two halves fit, also when the window has just shrunk
			return
		}
		takeFirst(queue)
		w.overtaken = overtaken
		if w.users.Load() > 1 { // the disk has work while the next one is handed to it
			roomBytes = max(minWindowBytes, roomBytes/2)
		}
		next.sizeBytes = min(next.sizeBytes, roomBytes)
		w.underWayBytes += next.sizeBytes
		next.hasPlace = true
		next.admittedAt = time.Now()
		close(next.admitted)
	}
}

// leave gives the place of a step to the next ones. The caller holds w.mu.
func (w *window) leave(st *step) {
	if st.hasPlace {
		st.hasPlace = false
		w.underWayBytes -= st.sizeBytes
		w.admit()
	}
}

// end notes that a step has moved so many bytes.
func (w *window) end(st *step, movedBytes int64) {
	st.lapse.Stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.cpuWait += (st.began.Sub(st.admittedAt) - w.cpuWait) / averagedWindows
	if movedBytes > 0 {
		took := now.Sub(st.began)
		alone := min(took, now.Sub(w.lastEnd)) // the time before belongs to another step
		busy := max(min(alone, took-w.latency.usual()-w.cpuWait), alone/4)
		w.costs[st.direction].note(movedBytes, w.sizeBytes(st.direction), busy)
		if st.direction == writing {
			w.rate.note(movedBytes, busy)
		}
		w.lastEnd = now
	}
	w.leave(st)
}

// isEmpty reports whether no step is under way.
func (w *window) isEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.underWayBytes == 0
}

// noteFsync takes the time of an fsync that had something to write, and little to wait for.
func (w *window) noteFsync(began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.latency.note(now, now.Sub(began))
}

// writeCost returns what is known of the disk's speed.
func (w *window) writeCost() (cost byteCost, latency time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.costs[writing], w.latency.usual()
}

// writtenIn returns how much the disk lastingly writes in a time.
func (w *window) writtenIn(d time.Duration) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return int64(float64(w.rate) * d.Seconds())
}
