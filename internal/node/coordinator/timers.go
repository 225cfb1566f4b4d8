package coordinator

import "container/heap"

// Timers maps keys to deadlines and finds the earliest one. The zero value is ready to
// use. Timers are soft state: they are not in the log, and a core sets them again when it
// is loaded.
//
// Every heartbeat extends a deadline, so this has to be cheap: it costs one map look-up.
// The entry keeps its place in the heap, which is then too early, and NextMs corrects it
// when it reaches the top. The invariant is atMs <= dueMs for every entry, so the top of
// the heap is never later than the earliest deadline.
type Timers[K comparable] struct {
	entries map[K]*timer[K]
	heap    timerHeap[K]
	seq     uint64
}

type timer[K comparable] struct {
	key   K
	dueMs int64  // the deadline
	atMs  int64  // orders the heap; never later than dueMs
	seq   uint64 // orders timers with equal atMs
	index int
}

// Set sets the deadline of key, and replaces an earlier one.
func (t *Timers[K]) Set(key K, dueMs int64) {
	if e := t.entries[key]; e != nil {
		e.dueMs = dueMs
		if dueMs < e.atMs {
			e.atMs = dueMs
			heap.Fix(&t.heap, e.index)
		}
		return
	}
	if t.entries == nil {
		t.entries = map[K]*timer[K]{}
	}
	t.seq++
	e := &timer[K]{key: key, dueMs: dueMs, atMs: dueMs, seq: t.seq}
	t.entries[key] = e
	heap.Push(&t.heap, e)
}

// Cancel removes the timer of key, if there is one.
func (t *Timers[K]) Cancel(key K) {
	if e := t.entries[key]; e != nil {
		delete(t.entries, key)
		heap.Remove(&t.heap, e.index)
	}
}

// Due returns the deadline of key.
func (t *Timers[K]) Due(key K) (dueMs int64, ok bool) {
	if e := t.entries[key]; e != nil {
		return e.dueMs, true
	}
	return 0, false
}

// Len returns the number of timers.
func (t *Timers[K]) Len() int { return len(t.entries) }

// NextMs returns the earliest deadline, or false if there are no timers.
func (t *Timers[K]) NextMs() (int64, bool) {
	for len(t.heap) > 0 {
		e := t.heap[0]
		if e.dueMs == e.atMs {
			return e.dueMs, true
		}
		e.atMs = e.dueMs
		heap.Fix(&t.heap, 0)
	}
	return 0, false
}

// Pop removes and returns one timer that is due at nowMs: the earliest one, and among
// equal ones the one that was set first.
func (t *Timers[K]) Pop(nowMs int64) (key K, ok bool) {
	if at, ok := t.NextMs(); !ok || at > nowMs {
		return key, false
	}
	e := heap.Pop(&t.heap).(*timer[K])
	delete(t.entries, e.key)
	return e.key, true
}

type timerHeap[K comparable] []*timer[K]

func (h timerHeap[K]) Len() int { return len(h) }
func (h timerHeap[K]) Less(i, j int) bool {
	if h[i].atMs != h[j].atMs {
		return h[i].atMs < h[j].atMs
	}
	return h[i].seq < h[j].seq
}

func (h timerHeap[K]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *timerHeap[K]) Push(x any) {
	e := x.(*timer[K])
	e.index = len(*h)
	*h = append(*h, e)
}

func (h *timerHeap[K]) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	return e
}
