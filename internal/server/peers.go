package server

import (
	"context"
	"crypto/tls"
	"errors"

	"github.com/tidemark-io/tidemark/internal/peer"
)

// openDialers decides how this node connects to other brokers and to the controllers.
func (s *base) openDialers(context.Context) (err error) {
	if s.toBrokers, err = s.dialer(s.cfg.InterBrokerListener); err != nil {
		return err
	}
	s.toControllers, err = s.dialer(s.cfg.ControllerListenerNames[0])
	return err
}

// dialer returns the way to a listener of other nodes. As in Kafka, a node uses the keys and the JAAS
// entry that it has for that listener itself.
func (s *base) dialer(listener string) (*peer.Dialer, error) {
	d := &peer.Dialer{Listener: listener, Logger: s.log}
	if keys := s.tls[listener]; keys != nil {
		d.TLS = func(addr string) *tls.Config {
			c := keys.ToPeers()
			if own := s.controllers.Addr(listener); own != nil && own.String() == addr {
				// The other end is this process, at an address that its certificate need not name.
				c = c.Clone()
				c.InsecureSkipVerify, c.VerifyConnection = true, nil
			}
			return c
		}
	}
	return d, nil
}

// peerTrouble returns an error for each node that refuses this one.
func (s *base) peerTrouble() error {
	return errors.Join(s.toControllers.Trouble(), s.toBrokers.Trouble())
}
