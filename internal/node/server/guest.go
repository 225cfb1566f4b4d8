package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Guest is a node that runs inside another program. It leaves the garbage collector and the service manager of that
// process alone, and it leaves no goroutine behind, however it ends.
type Guest struct {
	server  *Server
	sockets outgoingSockets

	// stopWatching ends the goroutines that watch the disk and wait for a fatal error.
	stopWatching context.CancelFunc
	watchers     sync.WaitGroup

	ending sync.Once
	err    error // why the node has ended by itself, or why its stop has failed
}

// FormatGuest is Format for a node with its own file system.
func FormatGuest(cfg config.ServerConfig, fs vfs.FS, f config.Format) error {
	_, err := newServer(cfg, Options{fs: fs}).format(f)
	return err
}

// StartGuest returns when the node serves. ctx limits only the start.
func StartGuest(ctx context.Context, cfg config.ServerConfig, fs vfs.FS, o Options) (*Guest, error) {
	o.fs = fs
	g := &Guest{server: newServer(cfg, o)}
	g.server.connect = g.sockets.connect
	g.server.isGuest = true
	var watching context.Context
	watching, g.stopWatching = context.WithCancel(context.Background())
	g.watchers.Go(func() { g.server.fs.Run(watching) })
	if err := g.server.start(ctx); err != nil {
		return nil, errors.Join(err, g.Kill(func() {}))
	}
	g.watchers.Go(func() {
		select {
		case err := <-g.server.fatal:
			g.ending.Do(func() {
				g.err = fmt.Errorf("the node cannot go on: %w", err)
				g.kill(func() {})
			})
		case <-watching.Done():
		}
	})
	return g, nil
}

// Image returns the metadata that all parts of the node have applied.
func (g *Guest) Image() *image.Image { return g.server.loader.Image() }

// Stop stops the node cleanly. If the node has ended by itself, Stop returns the reason.
func (g *Guest) Stop() error {
	return g.end(func() { g.err = g.server.stop() })
}

// Kill ends the node as the end of its process would: every connection breaks, and nobody is told. It calls
// copyDisk when the node can no longer acknowledge anything. After that the node's parts stop and still write to the
// file system, so only a copy from copyDisk shows a crash. If the node has ended by itself, Kill returns the reason.
func (g *Guest) Kill(copyDisk func()) error {
	return g.end(func() { g.kill(copyDisk) })
}

func (g *Guest) end(how func()) error {
	g.ending.Do(how)
	g.stopWatching()
	g.watchers.Wait()
	return g.err
}

func (g *Guest) kill(copyDisk func()) {
	s := g.server
	g.sockets.cut()
	if s.clients != nil {
		_ = s.clients.Close() // it has no error
	}
	if s.controllers != nil {
		_ = s.controllers.Close()
	}
	// These two phases take leave of the other nodes, and would wait for their answers.
	s.stops = slices.DeleteFunc(s.stops, func(st stop) bool { return st.phase == stopServing || st.phase == stopLeadingQuorum })
	s.onStop(stopServing, infallible(copyDisk))
	_ = s.runStops(true) // what a dead node fails to write does not matter
}

// outgoingSockets has the connections that a node has opened to other nodes.
type outgoingSockets struct {
	mu    sync.Mutex
	open  map[*outgoingSocket]bool
	isCut bool
}

type outgoingSocket struct {
	net.Conn
	all *outgoingSockets
}

func (o *outgoingSockets) connect(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.isCut {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	socket := &outgoingSocket{Conn: conn, all: o}
	if o.open == nil {
		o.open = map[*outgoingSocket]bool{}
	}
	o.open[socket] = true
	return socket, nil
}

// cut closes all connections, and refuses new ones.
func (o *outgoingSockets) cut() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isCut = true
	for socket := range o.open {
		_ = socket.Conn.Close() // its user sees the error
	}
}

func (s *outgoingSocket) Close() error {
	s.all.mu.Lock()
	delete(s.all.open, s)
	s.all.mu.Unlock()
	return s.Conn.Close()
}
