package httplimit

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/security/descriptors"
	"github.com/tidemark-io/tidemark/internal/security/weblogin"
)

// warnEvery is the shortest time between two calls of Options.OnLimit.
const warnEvery = time.Minute

// listener accepts connections within its limits.
type listener struct {
	net.Listener
	limits  limits
	onLimit func(from netip.Addr)
	warned  time.Time     // only Accept uses it
	ticks   atomic.Uint64 // the source of conn.lastActive

	mu   sync.Mutex
	open []*conn
}

// Accept returns the next connection for which there is room. One goroutine calls it.
func (l *listener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		remote, _ := netip.ParseAddrPort(nc.RemoteAddr().String()) // all that are no address count as one
		c := &conn{Conn: nc, l: l, from: remote.Addr().Unmap(), spare: descriptors.Reaches(nc, l.limits.firstKept)}
		c.progress()
		loser := l.add(c)
		if loser != nil {
			_ = loser.Close() // its goroutine sees the error, and ends
			l.warn(loser.from)
		}
		if loser != c {
			return c, nil
		}
	}
}

// add counts c if there is room. It returns the connection to close, which may be c, or nil.
func (l *listener) add(c *conn) *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	open := make([]usage, len(l.open))
	for i, other := range l.open {
		open[i] = other.usage()
	}
	i := l.limits.makeRoom(open, c.usage())
	switch i {
	case refuse:
		return c
	case hasRoom:
		l.open = append(l.open, c)
		return nil
	}
	loser := l.open[i]
	l.open[i] = c
	return loser
}

func (l *listener) remove(c *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.Index(l.open, c); i >= 0 {
		l.open = slices.Delete(l.open, i, i+1)
	}
}

func (l *listener) warn(from netip.Addr) {
	if l.onLimit != nil && time.Since(l.warned) >= warnEvery {
		l.warned = time.Now()
		l.onLimit(from)
	}
}

// conn is a connection that knows whether it waits for its client.
type conn struct {
	net.Conn
	l     *listener
	from  netip.Addr
	spare bool

	handling   atomic.Bool // a handler runs, and the body of its request has arrived
	writing    atomic.Bool
	lastActive atomic.Uint64
}

func (c *conn) usage() usage {
	return usage{
		from: weblogin.Network(c.from), spare: c.spare,
		working: c.handling.Load() && !c.writing.Load(), lastActive: c.lastActive.Load(),
	}
}

func (c *conn) progress() { c.lastActive.Store(c.l.ticks.Add(1)) }

// Write counts as waiting, because it lasts as long as the client does not read.
func (c *conn) Write(p []byte) (int, error) {
	c.progress()
	c.writing.Store(true)
	defer c.writing.Store(false)
	return c.Conn.Write(p)
}

// CloseWrite lets net/http deliver an error to a client that is still sending.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

func (c *conn) Close() error {
	defer c.l.remove(c)
	return c.Conn.Close()
}
