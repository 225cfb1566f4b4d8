package console

import (
	"context"
	"net/http"
	"sync"
)

// Embedded is a console within a server. It connects and reads only after somebody has
// opened the first page, so that it does no work on a server whose console nobody uses.
type Embedded struct {
	options func() (Options, error)

	mu      sync.Mutex
	console *Console
	stop    func() // nil until the first page
	closed  bool
}

// NewEmbedded returns a console that calls options for its first page, and again until that
// succeeds. Visitors see the error. The console closes the client of the options.
func NewEmbedded(options func() (Options, error)) *Embedded {
	return &Embedded{options: options}
}

// ServeHTTP implements http.Handler.
func (e *Embedded) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c, err := e.open()
	if err != nil {
		http.Error(w, "The console is not available: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	c.ServeHTTP(w, r)
}

// open returns the console. The first call starts it.
func (e *Embedded) open() (*Console, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case e.closed:
		return nil, http.ErrServerClosed
	case e.console != nil:
		return e.console, nil
	}
	o, err := e.options()
	if err != nil {
		return nil, err
	}
	o.onNode = true
	c := New(o)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if c.Run(ctx); o.Client != nil {
			o.Client.Close()
		}
	}()
	e.console, e.stop = c, func() { cancel(); <-done }
	return c, nil
}

// Close stops the console.
func (e *Embedded) Close() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed = true; e.stop != nil {
		e.stop()
		e.stop = nil
	}
}
