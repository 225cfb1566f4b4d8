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
	isFirst := !g.running
	g.running = true
	g.mu.Unlock()
	if isFirst {
		g.serve(sync)
	}
	<-round.done
	return round.err
}

// serve runs the next fsync. It leaves the one after that to a new goroutine, so that its own caller can go on.
func (g *Group) serve(sync func() error) {
	g.mu.Lock()
	round := g.next
	g.next = nil
	g.mu.Unlock()
	round.err = sync()
	g.mu.Lock()
	defer g.mu.Unlock()
	close(round.done)
	g.running = g.next != nil
	if g.running {
		go g.serve(sync)
	}
}
