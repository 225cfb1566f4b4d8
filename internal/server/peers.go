package server

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/peer"
)

// openDialers decides how this node connects to other brokers and to the controllers.
func (s *base) openDialers(context.Context) error {
	s.toBrokers, s.toControllers = &peer.Dialer{}, &peer.Dialer{}
	if keys := s.tls[s.cfg.InterBrokerListener]; keys != nil {
		s.toBrokers.TLS = keys.ToPeers
	}
	return nil
}
