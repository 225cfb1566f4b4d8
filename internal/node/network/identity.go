package network

import (
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Identity returns who the client is now. It is never nil, and must not be changed. A handler uses
// Request.Identity instead, because the client may log in again while a request waits.
func (c *Conn) Identity() *principal.Identity { return c.identity.Load() }

// ClientID returns the client id of the last request. served is false while the client has only asked for
// versions or begun to log in.
func (c *Conn) ClientID() (id string, served bool) {
	if p := c.client.Load(); p != nil {
		return *p, true
	}
	return "", false
}

func (c *Conn) noteClient(h wire.RequestHeader) {
	c.clientID = h.ClientID
	if p := c.client.Load(); (p == nil || *p != h.ClientID) && !opens(h.Key) {
		c.client.Store(new(h.ClientID))
	}
}

// Conns returns the open connections, in no order.
func (s *Server) Conns() []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	conns := make([]*Conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	return conns
}

// Revoke closes the connections for whose identity why returns an error, which is logged. It returns how
// many there were.
func (s *Server) Revoke(why func(*principal.Identity) error) (closed int) {
	for _, c := range s.Conns() {
		if err := why(c.Identity()); err != nil {
			c.die(ReasonRevoked, err)
			closed++
		}
	}
	return closed
}
