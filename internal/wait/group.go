package wait

import "sync"

// Group counts goroutines that a timer or a late request may start while their owner closes. A sync.WaitGroup does not
// allow that. The zero value is ready for use.
type Group struct {
	mu      sync.Mutex
	running int
	idle    chan struct{} // is closed when running reaches zero; nil while nobody waits
}

// Go runs f in a new goroutine.
func (g *Group) Go(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running++
	go func() {
		defer g.done()
		f()
	}()
}

func (g *Group) done() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	if g.running == 0 && g.idle != nil {
		close(g.idle)
		g.idle = nil
	}
}

// Wait returns as soon as no goroutine of the group runs. Others may start after that.
func (g *Group) Wait() {
	g.mu.Lock()
	if g.running == 0 {
		g.mu.Unlock()
		return
	}
	if g.idle == nil {
		g.idle = make(chan struct{})
	}
	idle := g.idle
	g.mu.Unlock()
	<-idle
}
