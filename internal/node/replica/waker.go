package replica

import "sync"

// waker completes waiting operations of partitions whose offsets or leaders changed. The
// scheduler only queues the partition here. It can then start the next fsync while
// other goroutines build the responses. A partition is in the queue at most once, so the
// number of partitions bounds the queue.
type waker struct {
	mu     sync.Mutex
	ready  *sync.Cond
	queue  []*Partition
	closed bool
	wg     sync.WaitGroup
	// watched reports whether any operation may be waiting for a partition. Usually none
	// is, and waking another goroutine for every append would cost more than the rest of
	// its bookkeeping.
	watched func(*Partition) bool
}

func newWaker(n int, watched func(*Partition) bool, complete func(*Partition)) *waker {
	w := &waker{watched: watched}
	w.ready = sync.NewCond(&w.mu)
	for range n {
		w.wg.Go(func() { w.run(complete) })
	}
	return w
}

// wake tells the feeds of p, and queues p if an operation may be waiting for it. Call it after the
// change is visible. If p is being completed at that moment, it is queued again.
func (w *waker) wake(p *Partition) {
	p.markFeeds()
	if !w.watched(p) || p.queued.Swap(true) {
		return
	}
	w.mu.Lock()
	w.queue = append(w.queue, p)
	w.mu.Unlock()
	w.ready.Signal()
}

func (w *waker) run(complete func(*Partition)) {
	var batch []*Partition
	for {
		w.mu.Lock()
		for len(w.queue) == 0 && !w.closed {
			w.ready.Wait()
		}
		if w.closed {
			w.mu.Unlock()
			return
		}
		batch, w.queue = w.queue, batch[:0]
		w.mu.Unlock()
		for i, p := range batch {
			p.queued.Store(false)
			complete(p)
			batch[i] = nil
		}
	}
}

func (w *waker) close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.ready.Broadcast()
	w.wg.Wait()
}
