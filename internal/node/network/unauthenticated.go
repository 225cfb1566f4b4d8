package network

import (
	"cmp"
	"errors"
	"math"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// A connection is unauthenticated until its TLS handshake and its login are done. Anybody can open such connections,
// so what they take must not be what the others need:
//
//   - Their frames have a small limit, and a budget of their own (takeUnauthenticated).
//   - Under pressure, they have Options.LoginTime in all (overdue.go).
//   - Only some at a time may compute a TLS handshake (pendingLogins.turns), so that a processor is left for the
//     clients that are connected.
//   - A listener has room for a limited number, which is less than all its connections. To refuse new ones
//     when it is full would lock out whoever comes next, the other nodes too. So those that dawdle must go,
//     from the addresses that have the most. If none dawdles, accepting pauses until one is done.
const (
	// dawdling is how long such a connection may let the server wait, in all, while others wait for room.
	dawdling = 2 * time.Second
	// roomSearchPause is the pause between two searches for room.
	roomSearchPause = 20 * time.Millisecond
	// Its frame may take unauthenticatedFreeBytes in any case, which is enough for a password. What
	// larger ones need comes out of Options.LoginMemoryBytes.
	unauthenticatedFreeBytes = 8 << 10
)

var (
	errCrowded               = errors.New("the client is slow to log in, and others wait for its place")
	errUnauthenticatedMemory = errors.New("clients that have not logged in hold all the memory that they may")
)

// pendingLogins holds the unauthenticated connections of one listener.
type pendingLogins struct {
	turns chan struct{} // one element for each handshake that computes

	mu    sync.Mutex
	conns map[*Conn]struct{}
}

func newPendingLogins() *pendingLogins {
	return &pendingLogins{turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)*3/4)), conns: map[*Conn]struct{}{}}
}

func (l *pendingLogins) enter(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[c] = struct{}{}
}

func (l *pendingLogins) leave(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

func (l *pendingLogins) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.conns)
}

// shed closes up to an eighth of the connections that dawdle at the time now, which is counted from the
// server's start. It closes many at once, because it has to look at all.
func (l *pendingLogins) shed(now time.Duration) {
	l.mu.Lock()
	var slow []*Conn
	perAddress, most := map[netip.Addr]int{}, 0
	for c := range l.conns {
		perAddress[c.remote.Addr()]++
		most = max(most, perAddress[c.remote.Addr()])
		if int64(now-dawdling) >= c.login.clientSince.Load() {
			slow = append(slow, c)
		}
	}
	slow = slices.DeleteFunc(slow, func(c *Conn) bool { return 2*perAddress[c.remote.Addr()] < most })
	slices.SortFunc(slow, func(a, b *Conn) int {
		return cmp.Or(perAddress[b.remote.Addr()]-perAddress[a.remote.Addr()], cmp.Compare(a.id, b.id))
	})
	slow = slow[:min(len(slow), 1+len(l.conns)/8)]
	for _, c := range slow {
		delete(l.conns, c)
	}
	l.mu.Unlock()
	for _, c := range slow {
		c.die(ReasonCrowded, errCrowded)
	}
}

// makeRoom waits until the listener has room for another login, or accepting has stopped.
func (s *Server) makeRoom(b *boundListener) {
	for room := s.roomForUnauthenticated(b); b.pendingLogins.size() >= room; {
		b.pendingLogins.shed(time.Since(s.started))
		if b.pendingLogins.size() >= room && wait.Sleep(s.acceptCtx, roomSearchPause) != nil {
			return
		}
	}
}

// roomForUnauthenticated returns how many such connections a listener may have. They never get all of its room.
func (s *Server) roomForUnauthenticated(b *boundListener) int {
	room := int(min(uint64(s.opts.MaxUnauthenticated), clientDescriptors(s.opts.descriptors)/4*3))
	s.quota.mu.Lock()
	defer s.quota.mu.Unlock()
	if n := s.quota.limits.MaxConnections; n > 0 && !b.Protected {
		room = min(room, n/2)
	}
	if n, ok := s.quota.limits.PerListener[b.Name]; ok {
		room = min(room, n/2)
	}
	return max(1, room)
}

// onOurTime runs something for which the client waits. That time does not count as dawdling.
func (c *Conn) onOurTime(work func()) {
	since, start := c.login.clientSince.Swap(math.MaxInt64), time.Now()
	work()
	c.login.clientSince.Store(since + int64(time.Since(start)))
}

// takeTurn waits until the TLS handshake may compute, or the connection has ended. The client has sent something, so
// its idle time begins again.
func (c *Conn) takeTurn() {
	c.onOurTime(func() {
		select {
		case c.gate.pendingLogins.turns <- struct{}{}:
			c.login.hasTurn = true
		case <-c.done:
		}
	})
	now := time.Now()
	c.touch(now)
	c.sock.SetWriteDeadline(c.idleEnd(now))
	c.armRead(c.idleEnd(now))
}

func (c *Conn) endTurn() {
	if c.login.hasTurn {
		c.login.hasTurn = false
		<-c.gate.pendingLogins.turns
	}
}

// takeUnauthenticated charges n bytes for a frame before the login. It does not wait, since those that hold the
// memory may never give it back.
func (c *Conn) takeUnauthenticated(n int) error {
	before := max(0, c.login.frameBytes-unauthenticatedFreeBytes)
	c.login.frameBytes += n
	more := max(0, c.login.frameBytes-unauthenticatedFreeBytes) - before
	if more > 0 && c.srv.unauthenticatedBytes.Add(int64(more)) > c.srv.opts.LoginMemoryBytes {
		return &deadlineError{ReasonCrowded, errUnauthenticatedMemory.Error()}
	}
	return nil
}

// releaseUnauthenticated gives back what takeUnauthenticated charged.
func (c *Conn) releaseUnauthenticated() {
	if charged := c.login.frameBytes - unauthenticatedFreeBytes; charged > 0 {
		c.srv.unauthenticatedBytes.Add(int64(-charged))
	}
	c.login.frameBytes = 0
}
