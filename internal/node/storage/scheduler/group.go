package scheduler

import "sync"

// Group lets many callers share an fsync. Each call returns after an fsync that began
// after the call. Only one runs at a time; callers that arrive meanwhile share the next
// one.
type Group struct {
	mu      sync.Mutex
	running bool
	next    *sharedSync // the fsync that new callers wait for; nil without any
}

// sharedSync is one fsync that several callers wait for.
type sharedSync struct {
	done chan struct{}
	err  error
}

// Do returns the result of a call of sync that began after Do was called.
func (g *Group) Do(sync func() error) error {
	g.mu.Lock()
	if g.next == nil {
		g.next = &sharedSync{done: make(chan struct{})}
	}
	round := g.next
	if g.running {
		g.mu.Unlock()
		<-round.done
		return round.err
	}
	g.running = true
	for g.next != nil {
		now := g.next
		g.next = nil
		g.mu.Unlock()
		now.err = sync()
		close(now.done)
		g.mu.Lock()
	}
	g.running = false
	g.mu.Unlock()
	<-round.done
	return round.err
}
