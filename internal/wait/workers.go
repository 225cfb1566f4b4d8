package wait

import "sync"

// maxIdleWorkers is enough for the answers that several appends cause at the same time.
const maxIdleWorkers = 16

// Workers runs each function at once on a goroutine of its own, as Group does, and keeps a few goroutines for the next
// functions. A new goroutine first has to grow its stack, which costs as much as a small answer through TLS. The zero
// value is ready for use.
type Workers struct {
	group Group

	mu     sync.Mutex
	idle   []chan func() // the last one has worked most recently
	closed bool
}

// Go runs f, and never waits for it or for any other function.
func (w *Workers) Go(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.idle) == 0 {
		w.group.Go(func() { w.work(f) })
		return
	}
	last := len(w.idle) - 1
	w.idle[last] <- f
	w.idle = w.idle[:last]
}

func (w *Workers) work(first func()) {
	next := make(chan func(), 1)
	for f := first; f != nil; f = <-next {
		f()
		if !w.keep(next) {
			return
		}
	}
}

// keep reports whether the goroutine that reads next is to wait for another function.
func (w *Workers) keep(next chan func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || len(w.idle) >= maxIdleWorkers {
		return false
	}
	w.idle = append(w.idle, next)
	return true
}

// Close returns as soon as no function runs. Those that come later still run, but no goroutine is kept.
func (w *Workers) Close() {
	w.mu.Lock()
	w.closed = true
	for _, next := range w.idle {
		close(next)
	}
	w.idle = nil
	w.mu.Unlock()
	w.group.Wait()
}
