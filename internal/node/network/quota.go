package network

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// What a connection takes between its requests: its stack, its Conn, and the buffers of TLS.
const (
	plainConnectionBytes = 16 << 10
	tlsConnectionBytes   = 32 << 10
)

func (l *Listener) connectionBytes() int64 {
	if l.TLS != nil {
		return tlsConnectionBytes
	}
	return plainConnectionBytes
}

// connectionsByAddress tells who has the memory of the connections.
func (s *Server) connectionsByAddress() []memory.Holder {
	hosts := map[string]memory.Holder{}
	for _, c := range s.Conns() {
		sum := hosts[c.host]
		hosts[c.host] = memory.Holder{Name: c.host, Count: sum.Count + 1, SizeBytes: sum.SizeBytes + c.gate.connectionBytes()}
	}
	return slices.Collect(maps.Values(hosts))
}

// quota counts connections and applies Limits (ConnectionQuotas in Apache Kafka).
type quota struct {
	mu          sync.Mutex
	memory      *memory.Budget
	limits      Limits
	total       int
	perIP       map[netip.Addr]int
	perListener map[string]int
	placedBytes int64 // what the connections in total are charged
	// lobby has the connections without a place, oldest first (lobby.go). Only perIP counts them.
	lobby     []*ticket
	lobbySize int
	spares    [roleCount]int // the spare places in use
	// perPrincipal counts those that have logged in and are no nodes (share.go).
	perPrincipal map[principal.Principal]int

	// The creation rate is a token bucket that holds one second's worth.
	tokens   float64
	filledAt time.Time
}

func newQuota(o Options) *quota {
	return &quota{
		limits: o.Limits, memory: o.Memory, lobbySize: lobbySize(o.descriptors),
		perIP: map[netip.Addr]int{}, perListener: map[string]int{}, perPrincipal: map[principal.Principal]int{},
	}
}

func (q *quota) setLimits(l Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limits = l
	q.placeWaiting()
}

// lookForRoom lets waiting clients have the memory that other parts of the node have given back.
func (q *quota) lookForRoom() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.placeWaiting()
}

// enter gives an accepted connection a place, or puts it into the lobby. Otherwise it returns ReasonTooManyPerIP, or
// ReasonFull if the lobby is full.
func (q *quota) enter(t *ticket) (refusal Reason) {
	q.mu.Lock()
	defer q.mu.Unlock()
	limit := q.limits.MaxConnectionsPerIP
	if n, ok := q.limits.PerIPOverrides[t.ip]; ok {
		limit = n
	}
	if limit != 0 && q.perIP[t.ip] >= limit {
		return ReasonTooManyPerIP
	}
	if !q.tryPlace(t) {
		if len(q.lobby) >= q.lobbySize {
			return ReasonFull
		}
		t.placed = make(chan struct{})
		q.lobby = append(q.lobby, t)
	}
	q.perIP[t.ip]++
	return ""
}

// tryPlace gives a connection a place that anybody may have, if there is one. The caller holds mu.
func (q *quota) tryPlace(t *ticket) bool {
	switch {
	case t.hasKeptDescriptor, q.full(t.listener):
		return false
	case t.listener.Protected:
		q.memory.Add(memory.Connections, t.listener.connectionBytes())
	case !q.memory.Grow(memory.Connections, t.listener.connectionBytes()):
		return false
	}
	q.place(t)
	return true
}

// place counts a connection whose memory is charged. The caller holds mu.
func (q *quota) place(t *ticket) {
	t.state = ticketPlaced
	q.total++
	q.perListener[t.listener.Name]++
	q.placedBytes += t.listener.connectionBytes()
	if t.placed != nil {
		q.removeFromLobby(t)
		close(t.placed)
	}
}

func (q *quota) full(l *Listener) bool {
	return q.atOwnLimit(l) || !l.Protected && q.limits.MaxConnections > 0 && q.total >= q.limits.MaxConnections
}

func (q *quota) atOwnLimit(l *Listener) bool {
	n, ok := q.limits.PerListener[l.Name]
	return ok && q.perListener[l.Name] >= n
}

// contested reports whether a client waits because of MaxConnections or memory, and at the limits of which listeners one waits.
func (q *quota) contested() (all bool, listeners map[string]bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	listeners = map[string]bool{}
	for _, t := range q.lobby {
		if q.atOwnLimit(t.listener) {
			listeners[t.listener.Name] = true
		} else if t.state == ticketWaiting || q.full(t.listener) {
			all = true
		}
	}
	return all, listeners
}

// leave uncounts a connection that enter counted.
func (q *quota) leave(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.perIP[t.ip]--
	if q.perIP[t.ip] <= 0 {
		delete(q.perIP, t.ip)
	}
	if t.state != ticketPlaced {
		q.removeFromLobby(t)
		return
	}
	q.total--
	q.perListener[t.listener.Name]--
	q.placedBytes -= t.listener.connectionBytes()
	q.memory.Add(memory.Connections, -t.listener.connectionBytes())
	if t.spare != roleClient {
		q.spares[t.spare]--
	}
	q.placeWaiting()
}

// pace returns how long to wait before the next accept.
func (q *quota) pace(l *Listener, now time.Time) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	rate := float64(q.limits.MaxCreationRate)
	if rate <= 0 || l.Protected {
		return 0
	}
	if q.filledAt.IsZero() {
		q.tokens = rate
	} else {
		q.tokens = min(rate, q.tokens+now.Sub(q.filledAt).Seconds()*rate)
	}
	q.filledAt = now
	q.tokens--
	if q.tokens >= 0 {
		return 0
	}
	return time.Duration(-q.tokens / rate * float64(time.Second))
}
