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
)

// A connection is a stranger until its TLS handshake and its login are done. Anybody can make strangers, so
// what they take must not be what the others need:
//
//   - Their frames have a small limit, and a budget of their own (takeAsStranger).
//   - They have Options.LoginTime in all.
//   - Only some at a time may compute a TLS handshake (lobby.turns), so that a processor is left for the clients
//     that are connected.
//   - A listener has room for a limited number, which is less than all its connections. To refuse new ones
//     when it is full would lock out whoever comes next, the other nodes too. So those that dawdle must go,
//     from the addresses that have the most. If none dawdles, accepting pauses until one is done.
const (
	// dawdling is how long a stranger may let the server wait, in all, while others wait for room.
	dawdling = 2 * time.Second
	// lobbyLook is the pause between two searches for room.
	lobbyLook = 20 * time.Millisecond
	// A stranger's frame may take strangerFreeBytes in any case, which is enough for a password. What larger
	// ones need comes out of strangerMemoryBytes.
	strangerFreeBytes   = 8 << 10
	strangerMemoryBytes = 64 << 20
)

var (
	errCrowded        = errors.New("the client is slow to log in, and others wait for its place")
	errStrangerMemory = errors.New("clients that have not logged in hold all the memory that they may")
)

// lobby holds the strangers of one listener.
type lobby struct {
	turns chan struct{} // one element for each handshake that computes

	mu        sync.Mutex
	strangers map[*Conn]struct{}
}

func newLobby() *lobby {
	return &lobby{turns: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)*3/4)), strangers: map[*Conn]struct{}{}}
}

func (l *lobby) enter(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.strangers[c] = struct{}{}
}

func (l *lobby) leave(c *Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.strangers, c)
}

func (l *lobby) size() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.strangers)
}

// shed closes up to an eighth of the strangers that dawdle at the time now, which is counted from the
// server's start. It closes many at once, because it has to look at all.
func (l *lobby) shed(now time.Duration) {
	l.mu.Lock()
	var slow []*Conn
	perAddress, most := map[netip.Addr]int{}, 0
	for c := range l.strangers {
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
	slow = slow[:min(len(slow), 1+len(l.strangers)/8)]
	for _, c := range slow {
		delete(l.strangers, c)
	}
	l.mu.Unlock()
	for _, c := range slow {
		c.die(ReasonCrowded, errCrowded)
	}
}

// makeRoom waits until the listener has room for another stranger, or accepting has stopped.
func (s *Server) makeRoom(b *boundListener) {
	for room := s.roomForStrangers(b); b.lobby.size() >= room; {
		b.lobby.shed(time.Since(s.started))
		if b.lobby.size() >= room && !s.pause(lobbyLook) {
			return
		}
	}
}

// roomForStrangers returns how many strangers a listener may have. They never get all of its connections.
func (s *Server) roomForStrangers(b *boundListener) int {
	room := int(min(uint64(s.opts.MaxStrangers), clientDescriptors(s.opts.descriptors)/4*3))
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
func (c *Conn) onOurTime(work func()) time.Duration {
	since, start := c.login.clientSince.Swap(math.MaxInt64), time.Now()
	work()
	took := time.Since(start)
	c.login.clientSince.Store(since + int64(took))
	return took
}

// takeTurn waits until the TLS handshake may compute, or the connection has ended. The handshake has as much
// more time as it waited.
func (c *Conn) takeTurn() {
	c.greetBy = c.greetBy.Add(c.onOurTime(func() {
		select {
		case c.gate.lobby.turns <- struct{}{}:
			c.login.hasTurn = true
		case <-c.done:
		}
	}))
	c.sock.SetWriteDeadline(c.greetBy)
	c.armRead(c.greetBy)
}

func (c *Conn) endTurn() {
	if c.login.hasTurn {
		c.login.hasTurn = false
		<-c.gate.lobby.turns
	}
}

// takeAsStranger charges n bytes for the frame of a stranger. It does not wait, since those that hold the
// memory may never give it back.
func (c *Conn) takeAsStranger(n int) error {
	before := max(0, c.login.frameBytes-strangerFreeBytes)
	c.login.frameBytes += n
	more := max(0, c.login.frameBytes-strangerFreeBytes) - before
	if more > 0 && c.srv.strangerBytes.Add(int64(more)) > strangerMemoryBytes {
		return &deadlineError{ReasonCrowded, errStrangerMemory.Error()}
	}
	return nil
}

// releaseAsStranger gives back what takeAsStranger charged.
func (c *Conn) releaseAsStranger() {
	if charged := c.login.frameBytes - strangerFreeBytes; charged > 0 {
		c.srv.strangerBytes.Add(int64(-charged))
	}
	c.login.frameBytes = 0
}
