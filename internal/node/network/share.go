package network

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// A user who has logged in could open connections from many addresses until none is left for
// others. A fixed limit for each user would be wrong for a cluster that has one user. So only the last eighth of the
// connections is kept from a user who has more than half of all.
const reservedShare = 8

var (
	errOverShare = errors.New("few connections are left, and this principal has more than half of them")
	errNoNode    = errors.New("the connections that are left on this listener are kept for nodes")
)

// claimShare counts a connection for the principal that it has proved. It returns an error if the connection must end.
func (c *Conn) claimShare(id *principal.Identity) error {
	if c.login.counted != nil || c.srv.opts.IsNode == nil || c.srv.opts.IsNode(id) {
		return nil
	}
	c.login.counted = &id.Principal
	hasMost, nearLimit := c.srv.quota.claim(&c.gate.Listener, id.Principal)
	forClients := clientDescriptors(c.srv.opts.descriptors)
	switch {
	case c.gate.Protected && !c.gate.Shared && takesKept(c.sock, forClients):
		return errNoNode
	case hasMost && (nearLimit || takesKept(c.sock, forClients-forClients/reservedShare)):
		return errOverShare
	}
	return nil
}

// claim counts a connection of a principal. It reports whether that has more than half of all, and whether the
// connection is in the reserved share of a limit.
func (q *quota) claim(l *Listener, who principal.Principal) (hasMost, nearLimit bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.perPrincipal[who]++
	near := func(count, limit int) bool { return limit > 0 && count > limit-limit/reservedShare }
	own := q.perPrincipal[who]
	if near(q.perListener[l.Name], q.limits.PerListener[l.Name]) && 2*own > q.perListener[l.Name] {
		return true, true
	}
	nearMemory := near(int(q.placedBytes), int(q.memory.AllowanceBytes(memory.Connections)))
	return own > 1 && 2*own > q.total, !l.Protected && (nearMemory || near(q.total, q.limits.MaxConnections))
}

// release uncounts a connection that claim counted.
func (q *quota) release(who principal.Principal) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.perPrincipal[who]--
	if q.perPrincipal[who] == 0 {
		delete(q.perPrincipal, who)
	}
}
