package network

import (
	"net/netip"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// quota counts connections and applies Limits (ConnectionQuotas in Apache Kafka).
type quota struct {
	mu          sync.Mutex
	changed     sync.Cond
	limits      Limits
	total       int
	perIP       map[netip.Addr]int
	perListener map[string]int
	stopped     bool
	// waiting has the listeners whose accept loops wait in enter.
	waiting map[*Listener]bool
	// perPrincipal counts those that have logged in and are no nodes (share.go).
	perPrincipal map[principal.Principal]int

	// The creation rate is a token bucket that holds one second's worth.
	tokens   float64
	filledAt time.Time
}

func newQuota(l Limits) *quota {
	q := &quota{perIP: map[netip.Addr]int{}, perListener: map[string]int{}, perPrincipal: map[principal.Principal]int{}}
	q.waiting = map[*Listener]bool{}
	q.changed.L = &q.mu
	q.setLimits(l)
	return q
}

func (q *quota) setLimits(l Limits) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limits = l
	q.changed.Broadcast()
}

// stop wakes everyone who waits in enter.
func (q *quota) stop() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.stopped = true
	q.changed.Broadcast()
}

// enter counts an accepted connection. It returns false if the client's address has
// reached its limit; the caller then closes the connection. If the server or listener
// has reached its limit, enter blocks, and with it the accept loop. Further clients
// wait in the kernel until others leave, as in Kafka.
func (q *quota) enter(l *Listener, ip netip.Addr) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	limit := q.limits.MaxConnectionsPerIP
	if n, ok := q.limits.PerIPOverrides[ip]; ok {
		limit = n
	}
	if limit != 0 && q.perIP[ip] >= limit {
		return false
	}
	q.perIP[ip]++
	for !q.stopped && q.full(l) {
		q.waiting[l] = true
		q.changed.Wait()
	}
	delete(q.waiting, l)
	q.total++
	q.perListener[l.Name]++
	return true
}

func (q *quota) full(l *Listener) bool {
	return q.atOwnLimit(l) || !l.Protected && q.limits.MaxConnections > 0 && q.total >= q.limits.MaxConnections
}

func (q *quota) atOwnLimit(l *Listener) bool {
	n, ok := q.limits.PerListener[l.Name]
	return ok && q.perListener[l.Name] >= n
}

// contested reports whether a client waits because of MaxConnections, and at the limits of which listeners one waits.
func (q *quota) contested() (all bool, listeners map[string]bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	listeners = map[string]bool{}
	for l := range q.waiting {
		if q.atOwnLimit(l) {
			listeners[l.Name] = true
		} else if q.full(l) {
			all = true
		}
	}
	return all, listeners
}

// leave uncounts a connection that enter counted.
func (q *quota) leave(listener string, ip netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.total--
	q.perListener[listener]--
	if q.perIP[ip]--; q.perIP[ip] <= 0 {
		delete(q.perIP, ip)
	}
	q.changed.Broadcast()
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
