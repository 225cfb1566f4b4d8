package restore

import (
	"sync"
)

const mebibyte = 1 << 20

func (p *Plan) progress(what string) func(done, total int64) {
	return func(done, total int64) {
		if p.args.Progress != nil {
			p.args.Progress(what, done, total)
		}
	}
}

// meter counts the work of this run, so that its rate tells the time that is left. It is safe for concurrent use.
type meter struct {
	show func(done, total int64)
	unit int64

	mu          sync.Mutex
	done, total int64
}

// add counts a part of the total. One that has needed no work is taken out of that.
func (m *meter) add(amount int64, wasWork bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if wasWork {
		m.done += amount
	} else {
		m.total -= amount
	}
	m.show(m.done/m.unit, max(m.done, m.total)/m.unit)
}
