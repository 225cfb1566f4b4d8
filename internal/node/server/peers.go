package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// openDialers decides how this node connects to other brokers and to the controllers.
func (s *base) openDialers(context.Context) (err error) {
	if s.toBrokers, err = s.dialer(s.cfg.InterBrokerListener); err != nil {
		return err
	}
	s.toControllers, err = s.dialer(s.cfg.ControllerListenerNames[0])
	if err != nil {
		return err
	}
	s.anyController = peer.NewPeers(peer.ChannelOptions{
		ClientID: fmt.Sprintf("broker-%d-questions", s.cfg.NodeID), Dialer: s.toControllers, Timeout: questionTimeout, Logger: s.log,
	}, s.voterAddress)
	s.onStop(stopAsking, infallible(s.anyController.Close))
	if err := s.notASuperUser(); err != nil {
		s.log.Warn(err.Error())
	}
	return nil
}

// questionTimeout is below the time that the commands give one broker.
const questionTimeout = 3 * time.Second

func (s *base) voterAddress(id int32) (string, error) {
	for _, v := range s.node.Status().Voters {
		if v.NodeID == id && v.Address() != "" {
			return v.Address(), nil
		}
	}
	return "", fmt.Errorf("node %d is no controller whose address is known here", id)
}

// dialer returns the way to a listener of other nodes. As in Kafka, a node uses the keys and the JAAS
// entry that it has for that listener itself.
func (s *base) dialer(listener string) (d *peer.Dialer, err error) {
	d = &peer.Dialer{Listener: listener, ClusterID: s.clusterID, Connect: s.connect, MayFallBack: s.inTransition, Logger: s.log}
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
	if login, ok := s.cfg.NodeLogins[listener]; ok {
		d.Login, err = peer.NewLogin(login.Mechanism, login.User, login.Password)
	}
	return d, err
}

// clusterID returns "" on a node that has yet to join a cluster.
func (s *base) clusterID() string {
	if s.dirs == nil {
		return ""
	}
	return s.dirs.ClusterID
}

// notASuperUser returns an error if this controller would not serve a node with its own credentials. That is
// nearly always a mistake, and the others can only tell that their connections close.
func (s *base) notASuperUser() error {
	if !s.cfg.IsController {
		return nil
	}
	listener, who := s.cfg.ControllerListenerNames[0], principal.Anonymous
	if login, ok := s.cfg.NodeLogins[listener]; ok {
		who = principal.User(login.User)
	} else if s.cfg.TLS[listener].ClientAuth != tls.NoClientCert {
		var err error
		if who, err = s.cfg.CertificateRules[listener].Principal(s.tls[listener].Leaf()); err != nil {
			return fmt.Errorf("listener %s gives this node's own certificate no name: %w", listener, err)
		}
	}
	if s.authorizer.IsSuperUser(who) {
		return nil
	}
	return fmt.Errorf("this node is %s on listener %s, and super.users lacks that; until the ACLs are loaded, controllers serve nobody else", who, listener)
}

// peerTrouble returns an error for each node that refuses this one.
func (s *base) peerTrouble() error {
	return errors.Join(s.toControllers.Trouble(), s.toBrokers.Trouble(), s.notASuperUser())
}
