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

// Use is something that a connection does again and again, and that is worth one event.
type Use struct {
	Kind                              Kind
	Operation, ResourceType, Resource string
	// For is the client, if the connection acts for several.
	For string
}

// seen is what one connection has done.
type seen struct {
	mu   sync.Mutex
	uses map[Use]struct{}
}

// First reports whether an event is due, because its kind is written and the connection has not
// done this before. Later calls allocate nothing.
func (l *Log) First(c Connection, u Use) bool {
	if !l.Wants(u.Kind) {
		return false
	}
	known, ok := l.conns.Load(c)
	if !ok {
		known, _ = l.conns.LoadOrStore(c, &seen{uses: map[Use]struct{}{}})
	}
	s := known.(*seen)
	s.mu.Lock()
	defer s.mu.Unlock()
	u.Resource = u.Resource[:min(len(u.Resource), maxNameBytes)]
	if _, ok := s.uses[u]; ok {
		return false
	}
	if len(s.uses) >= maxSeen {
		clear(s.uses)
	}
	s.uses[Use{u.Kind, u.Operation, u.ResourceType, strings.Clone(u.Resource), u.For}] = struct{}{}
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
