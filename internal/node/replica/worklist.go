package replica

import (
	"sync"
	"sync/atomic"
)

// worklist holds the partitions that some periodic work has to look at, so that it need not walk all.
// Each has a flag that is set while it is on the list.
type worklist struct {
	flag func(*Partition) *atomic.Bool

	mu    sync.Mutex
	parts []*Partition
}

// add puts p on the list. Call it after the change that may need work is visible.
func (w *worklist) add(p *Partition) {
	if flag := w.flag(p); flag.Load() || flag.Swap(true) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.parts = append(w.parts, p)
}

// each calls work for the partitions on the list, and keeps those for which it returns true.
func (w *worklist) each(work func(*Partition) (again bool)) {
	w.mu.Lock()
	parts := w.parts
	w.parts = nil
	w.mu.Unlock()
	for _, p := range parts {
		w.flag(p).Store(false)
		if work(p) {
			w.add(p)
		}
	}
}
