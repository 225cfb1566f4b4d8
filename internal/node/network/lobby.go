package network

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
)

// Apache Kafka stops accepting at max.connections. On a listener that brokers share with clients, a follower then waits
// behind the clients in the kernel's queue, and replication stops. Only its first request tells who has connected. So
// this server goes on accepting, into a small lobby:
//
//   - A broker or a tool gets a spare place, once it has logged in. It is known by its client id, which all releases send.
//   - A client waits for a place, in turn, and gets no answer meanwhile.
//   - When the lobby is full, the client that has waited longest is reset, or else one that says nothing.
//
// Without ACLs anybody can claim a spare place, so their number has a limit too.
const (
	maxLobby          = 64
	spareBrokerPlaces = 512
	spareToolPlaces   = 32
	// maxGreetingBytes has room for the ApiVersions request with which brokers and tools begin. A larger frame is not
	// read in the lobby, where it would keep its memory.
	maxGreetingBytes = 1 << 10
	// greetingTime is how long a connection may say nothing in a full lobby.
	greetingTime = 500 * time.Millisecond
)

var errNoPlace = errors.New("the node has no room for another connection")

// role is what a connection is for.
type role int8

const (
	roleClient role = iota
	roleBroker
	roleTool
	roleCount
)

var sparePlaces = [roleCount]int{roleBroker: spareBrokerPlaces, roleTool: spareToolPlaces}

// IsBrokerClientID reports whether brokers use this client id among themselves. Anybody can send it.
func IsBrokerClientID(clientID string) bool {
	rest, ok := strings.CutPrefix(clientID, "broker-")
	purpose := strings.TrimLeft(rest, "0123456789")
	return ok && (purpose == "-txn" || purpose == "-fetcher" || purpose == "-backup")
}

func (l *Listener) roleOf(clientID string) role {
	switch {
	case l.ForBrokers && IsBrokerClientID(clientID):
		return roleBroker
	case clientID == "tidemark-cli", clientID == "tidemark-console":
		return roleTool
	}
	return roleClient
}

// ticketState says how far a connection has come.
type ticketState int8

const (
	ticketSilent    ticketState = iota // in the lobby, before its first request
	ticketLoggingIn                    // in the lobby, as a broker or a tool
	ticketWaiting                      // in the lobby, until a place is free
	ticketPlaced
	ticketEvicted
)

// ticket is what the quota knows of a connection.
type ticket struct {
	listener *Listener
	ip       netip.Addr
	// hasKeptDescriptor is set if only a broker or a tool may keep the connection's descriptor.
	hasKeptDescriptor bool
	// placed is closed when the connection gets a place. It is nil if it had one at once.
	placed chan struct{}
	conn   atomic.Pointer[Conn]

	// quota.mu guards these.
	state ticketState
	spare role // whose spare place it has, or roleClient
}

// introduction is what the reader goroutine knows of its connection's place.
type introduction struct {
	// role is only a claim until done is set.
	role role
	done bool
}

// isOpened reports whether the Observer has heard of the connection.
func (c *Conn) isOpened() bool { return c.ticket.placed == nil || c.intro.done }

// mayBeFromBroker reports whether the next frame, of n bytes, is that of a broker, or may show that one has connected.
func (c *Conn) mayBeFromBroker(n int) bool {
	if c.intro.role == roleBroker {
		return true
	}
	return c.gate.ForBrokers && !c.intro.done && n <= maxGreetingBytes
}

// introduceUnread is introduce for a frame of n bytes that has not been read yet.
func (c *Conn) introduceUnread(n int) error {
	if n <= maxGreetingBytes || c.intro.role != roleClient {
		return nil
	}
	return c.introduce("")
}

// introduce finds out from the first requests what a connection is for, and returns when it may go on.
func (c *Conn) introduce(clientID string) error {
	if c.intro.done {
		return nil
	}
	r := c.gate.roleOf(clientID)
	if r != roleClient && c.login.unauthenticated {
		c.intro.role = r
		c.srv.quota.allowLogin(c.ticket)
		return nil
	}
	if r == roleBroker && !c.mayBeNode() {
		r = roleClient
	}
	if !c.isOpened() {
		if err := c.leaveLobby(r); err != nil {
			return err
		}
	}
	c.intro = introduction{role: r, done: true}
	return nil
}

// mayBeNode is also true while a cluster is being secured, when some nodes cannot log in yet.
func (c *Conn) mayBeNode() bool {
	return c.login.open || c.srv.opts.IsNode == nil || c.srv.opts.IsNode(c.Identity())
}

func (c *Conn) leaveLobby(r role) error {
	if !c.srv.quota.askForPlace(c.ticket, r) {
		return &deadlineError{c.ticket.refusal(), errNoPlace.Error()}
	}
	var err error
	since := time.Now()
	c.onOurTime(func() {
		select {
		case <-c.ticket.placed:
		case <-c.done:
			err = ErrClosed
		case <-c.srv.acceptCtx.Done():
			err = &deadlineError{ReasonShutdown, ErrClosed.Error()}
		}
	})
	if err != nil {
		return err
	}
	waited := time.Since(since)
	c.waited += waited
	c.touch(time.Now())
	c.srv.opts.Observer.ConnOpened(c.listener)
	if c.login.unauthenticated {
		c.login.due.Add(int64(waited))
		c.gate.pendingLogins.enter(c)
	}
	return nil
}

func (t *ticket) refusal() Reason {
	if t.hasKeptDescriptor {
		return ReasonDescriptors
	}
	return ReasonFull
}

// holdsRoom reports whether the end of a connection would free a place or a kept descriptor.
func (q *quota) holdsRoom(t *ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return t.state == ticketPlaced || t.hasKeptDescriptor
}

func (q *quota) allowLogin(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if t.state == ticketSilent {
		t.state = ticketLoggingIn
	}
}

// askForPlace gives a place to a connection in the lobby, or lets it wait for one. It returns false if it may not wait.
func (q *quota) askForPlace(t *ticket, r role) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case t.state == ticketEvicted:
		return false
	case q.spares[r] < sparePlaces[r]:
		q.spares[r]++
		t.spare = r
		q.memory.Add(memory.Connections, t.listener.connectionBytes())
		q.place(t)
	case q.tryPlace(t):
	case t.hasKeptDescriptor, t.state == ticketLoggingIn: // after a login, the request that it holds may be large
		return false
	default:
		t.state = ticketWaiting
	}
	return true
}

// placeWaiting gives the free places to the clients that have waited longest. The caller holds mu.
func (q *quota) placeWaiting() {
	var full []*Listener
	for _, t := range slices.Clone(q.lobby) {
		if t.state != ticketWaiting || slices.Contains(full, t.listener) {
			continue
		}
		if !q.tryPlace(t) {
			full = append(full, t.listener)
		}
	}
}

// removeFromLobby needs mu.
func (q *quota) removeFromLobby(t *ticket) {
	q.lobby = slices.DeleteFunc(q.lobby, func(other *ticket) bool { return other == t })
}

// evict takes a connection out of the lobby, or returns nil if each may still turn out to be a broker.
func (q *quota) evict(uptime time.Duration) *Conn {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.IndexFunc(q.lobby, func(t *ticket) bool { return t.state == ticketWaiting })
	if i < 0 {
		i = slices.IndexFunc(q.lobby, func(t *ticket) bool { return t.dawdles(uptime) })
	}
	if i < 0 {
		return nil
	}
	t := q.lobby[i]
	t.state = ticketEvicted
	q.removeFromLobby(t)
	return t.conn.Load()
}

func (t *ticket) dawdles(uptime time.Duration) bool {
	allowed := greetingTime
	if t.state == ticketLoggingIn {
		allowed = dawdling
	}
	c := t.conn.Load()
	return c != nil && int64(uptime-allowed) >= c.login.clientSince.Load()
}

// evictFromLobby resets one connection of the lobby, and reports whether it has found one.
func (s *Server) evictFromLobby() bool {
	c := s.quota.evict(time.Since(s.started))
	if c != nil {
		c.die(c.ticket.refusal(), errNoPlace)
	}
	return c != nil
}
