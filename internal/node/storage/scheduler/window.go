package scheduler

import (
	"slices"
	"time"
)

// direction says whether a step reads or writes.
type direction uint8

const (
	writing direction = iota
	reading
)

// step is a part of a long write or a cold read.
type step struct {
	sizeBytes int64
	direction direction
	// place is the count of bytes in flight that includes the step, or nil.
	place             *int64
	admittedAt, began time.Time
	admitted          chan struct{} // only the gate uses it
}

// window limits how much of all long writes and cold reads is in the disk's queue, and measures the disk by them. It is
// pure: the gate gives it the time, and runs the steps that it admits.
//
// Steps that somebody waits for go first, but each backgroundShare-th step is one of the others.
type window struct {
	isWanted bool  // somebody has lately waited for a small write
	users    int64 // goroutines that are making steps

	awaited, background []*step
	overtaken           int // awaited steps that have begun since the last other one
	inFlightBytes       int64
	reads               readAllowance

	costs   [2]byteCost // by direction
	latency latency
	rate    writeRate
	// cpuWait is how long a goroutine lately waits for a processor. A step does so twice, and that is not the disk's time.
	cpuWait time.Duration
	// The disk's time up to these points is charged to earlier steps, and to earlier steps or fsyncs.
	stepsChargedTo, fsyncsChargedTo time.Time
}

// sizeBytes is how much may be in flight.
func (w *window) sizeBytes(d direction) int64 {
	takes := windowTime(w.isWanted, w.latency.usual()+2*w.cpuWait)
	maxBytes := min(maxWantedBytes*int64(takes)/int64(wantedWindow), maxWindowBytes)
	return w.costs[d].bytesIn(takes, minWindowBytes, maxBytes)
}

func (w *window) enqueue(st *step, isAwaited bool) {
	if isAwaited {
		w.awaited = append(w.awaited, st)
	} else {
		w.background = append(w.background, st)
	}
}

// admit returns the next step that may begin, or nil. The step may get fewer bytes than it has asked for.
func (w *window) admit(now time.Time) *step {
	if len(w.awaited)+len(w.background) == 0 {
		return nil
	}
	// While an awaited step is queued, a read that bypassed the window would delay its acknowledgement.
	if i := slices.IndexFunc(w.background, func(st *step) bool { return st.direction == reading }); i >= 0 && len(w.awaited) == 0 {
		next := w.background[i]
		if roomBytes := w.reads.grant(next.sizeBytes, w.users); roomBytes > 0 {
			w.background = slices.Delete(w.background, i, i+1)
			return w.place(now, next, roomBytes, &w.reads.inFlightBytes)
		}
	}
	queue, overtaken := &w.awaited, min(w.overtaken+1, backgroundShare)
	if len(w.awaited) == 0 || len(w.background) > 0 && overtaken == backgroundShare {
		queue, overtaken = &w.background, 0
	}
	roomBytes := w.sizeBytes((*queue)[0].direction)
	if w.inFlightBytes > roomBytes*2/3 { // two halves fit, also when the window has just shrunk
		return nil
	}
	w.overtaken = overtaken
	if w.users > 1 { // the disk has work while the next one is handed to it
		roomBytes = max(minWindowBytes, roomBytes/2)
	}
	return w.place(now, takeFirst(queue), roomBytes, &w.inFlightBytes)
}

func (w *window) place(now time.Time, st *step, roomBytes int64, inFlightBytes *int64) *step {
	st.sizeBytes = min(st.sizeBytes, roomBytes)
	st.admittedAt, st.place = now, inFlightBytes
	*inFlightBytes += st.sizeBytes
	if st.direction == reading {
		w.reads.steps++
	}
	return st
}

// leave gives the place of a step to the next ones.
func (st *step) leave() {
	if st.place != nil {
		*st.place -= st.sizeBytes
		st.place = nil
	}
}

// end notes that a step has moved so many bytes. A write adds them to its flush.
func (w *window) end(now time.Time, st *step, movedBytes int64, f *flush) {
	bypassed := st.place == &w.reads.inFlightBytes
	st.leave()
	w.cpuWait += (st.began.Sub(st.admittedAt) - w.cpuWait) / averagedWindows
	if st.direction == reading {
		w.reads.steps--
		w.reads.lastEnd = now
	}
	if movedBytes == 0 || bypassed {
		return
	}
	alone, busy := w.charge(now, st.began, &w.stepsChargedTo)
	w.fsyncsChargedTo = w.fsyncsChargedTo.Add(min(alone, now.Sub(w.fsyncsChargedTo)))
	w.costs[st.direction].note(movedBytes, w.sizeBytes(st.direction), busy)
	if st.direction == writing {
		w.rate.noteStep(f, movedBytes, busy)
	}
}

// endFlush notes the fsync that follows the steps of a flush, which had left it restBytes.
func (w *window) endFlush(now, began time.Time, f flush, restBytes int64) {
	_, busy := w.charge(now, began, &w.fsyncsChargedTo)
	w.rate.noteFsync(f, restBytes, busy, now.Sub(began))
}

// charge returns the time of a call that no earlier one has been charged for, and that time without the disk's latency.
func (w *window) charge(now, began time.Time, chargedTo *time.Time) (alone, busy time.Duration) {
	took := now.Sub(began)
	alone = min(took, now.Sub(*chargedTo))
	*chargedTo = now
	return alone, max(min(alone, took-w.latency.usual()-w.cpuWait), alone/4)
}
