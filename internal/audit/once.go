package audit

import (
	"strings"
	"sync"
	"time"
)

// maxSeen bounds what is remembered of one connection. Beyond it the set starts anew, so topics
// appear a second time, but none is left out.
const maxSeen = 4096

// Connection is a connection of a client. Its values must be comparable.
type Connection interface {
	// Done is closed when the connection has ended.
	Done() <-chan struct{}
}

// seen is what one connection has read and written.
type seen struct {
	mu   sync.Mutex
	uses map[use]struct{}
}

type use struct{ operation, topic string }

// First reports whether an Access event is due, because this is the first time that a connection
// does an operation on a topic. Later calls allocate nothing.
func (l *Log) First(c Connection, operation, topic string) bool {
	if !l.Wants(Access) {
		return false
	}
	known, ok := l.conns.Load(c)
	if !ok {
		known, _ = l.conns.LoadOrStore(c, &seen{uses: map[use]struct{}{}})
	}
	s := known.(*seen)
	s.mu.Lock()
	defer s.mu.Unlock()
	topic = topic[:min(len(topic), maxNameBytes)]
	if _, ok := s.uses[use{operation, topic}]; ok {
		return false
	}
	if len(s.uses) >= maxSeen {
		clear(s.uses)
	}
	s.uses[use{operation, strings.Clone(topic)}] = struct{}{}
	return true
}

// forgetClosed frees the sets of connections that have ended, until the log is closed. The writer
// cannot do that, since it may hang.
func (l *Log) forgetClosed() {
	tick := time.NewTicker(countFor)
	defer tick.Stop()
	for {
		select {
		case <-l.stop:
			return
		case <-tick.C:
		}
		for c := range l.conns.Range {
			select {
			case <-c.(Connection).Done():
				l.conns.Delete(c)
			default:
			}
		}
	}
}
