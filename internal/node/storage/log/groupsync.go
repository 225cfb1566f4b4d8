package log

import "sync"

// groupSync lets many callers share an fsync. Each call returns after an fsync that began
// after the call. Only one runs at a time; callers that arrive meanwhile share the next
// one.
type groupSync struct {
	mu      sync.Mutex
	running bool
	next    *syncRound // the fsync that new callers wait for; nil without any
}

// syncRound is one fsync that several callers wait for.
type syncRound struct {
	done chan struct{}
	err  error
}

func (g *groupSync) do(sync func() error) error {
	g.mu.Lock()
	if g.next == nil {
		g.next = &syncRound{done: make(chan struct{})}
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
