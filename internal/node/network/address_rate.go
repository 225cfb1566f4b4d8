package network

import (
	"net"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// maxHeld limits the refused connections that are held open at a time. Further ones are closed at once.
const maxHeld = 256

// overRate closes a connection whose address is above its connection_creation_rate, before any
// TLS handshake. It holds the connection for a moment first, so that the client does not come
// back at once (KIP-612).
func (s *Server) overRate(b *boundListener, nc net.Conn) bool {
	if s.opts.AddressRate == nil {
		return false
	}
	hold := s.opts.AddressRate(addrPortOf(nc.RemoteAddr()).Addr())
	if hold <= 0 {
		return false
	}
	if s.held.Add(1) > maxHeld {
		hold = 0
	}
	refuse := func(after time.Duration) {
		_ = wait.Sleep(s.acceptCtx, after)
		s.turnAway(b, nc, ReasonAddressRate)
		s.held.Add(-1)
	}
	if hold == 0 {
		refuse(0)
	} else {
		s.wg.Go(func() { refuse(hold) })
	}
	return true
}
