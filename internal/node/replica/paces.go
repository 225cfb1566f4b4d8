package replica

import (
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
)

// paces lets the cores of all partitions share one partition.Paces. They call it with
// Partition.mu held, and mu here is the last lock that is taken.
type paces struct {
	mu  sync.Mutex
	all partition.Paces
}

// Moved implements partition.PaceKeeper.
func (p *paces) Moved(d partition.Disk, nowMs int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all.Moved(d, nowMs)
}

// Stalled implements partition.PaceKeeper.
func (p *paces) Stalled(d partition.Disk, nowMs int64, w partition.Wait) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all.Stalled(d, nowMs, w)
}

// checking calls partition.Paces.Checking.
func (p *paces) checking(nowMs, everyMs int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all.Checking(nowMs, everyMs)
}

// absentMs calls partition.Paces.AbsentMs.
func (p *paces) absentMs() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.all.AbsentMs()
}
