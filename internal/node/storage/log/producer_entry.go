package log

import "github.com/tidemark-io/tidemark/internal/node/storage/producerstate"

// Find returns the state of one producer.
func (p Producers) Find(id int64) (producerstate.Entry, bool) {
	p.l.mu.Lock()
	defer p.l.mu.Unlock()
	return p.l.producers.Entry(id)
}
