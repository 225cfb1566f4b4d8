package server

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/lifecycle"
	"github.com/tidemark-io/tidemark/internal/quorum"
)

// openChannels prepares the connections to the active controller. It answers the requests of
// one connection in turn, each after its commit. So heartbeats have their own, or a flood of
// other requests would get a healthy broker fenced. ISR changes have one too, because
// producers wait for them.
func (s *Server) openChannels() {
	o := lifecycle.ChannelOptions{ClientID: fmt.Sprintf("broker-%d", s.cfg.NodeID), Config: s.cfg.Lifecycle, Logger: s.log}
	s.channel, s.isrChannel = lifecycle.NewChannel(o), lifecycle.NewChannel(o)
	o.MaxInFlight = 1
	s.heartbeats = lifecycle.NewChannel(o)
}

func (s *Server) channels() []*lifecycle.Channel {
	return []*lifecycle.Channel{s.heartbeats, s.isrChannel, s.channel}
}

// followController points the channels to the quorum's leader.
func (s *Server) followController(l quorum.Leadership) {
	addr := l.Address
	if l.IsSelf { // the advertised address may lead somewhere else from here
		addr = s.controller.Addr(s.cfg.ControllerListeners[0].Listener).String()
	} else if addr != "" {
		s.log.Info("following the active controller", "node", l.LeaderID, "epoch", l.Epoch, "address", addr)
	}
	for _, c := range s.channels() {
		c.SetAddress(addr)
	}
	if s.cfg.IsBroker && addr != "" && s.broker.Epoch() >= 0 {
		s.broker.ControllerMoved()
	}
}

// onLeadership makes a quorum.Listener from a function. Unlike a publisher of the loader, it
// does not wait for the replicas to apply an image, which takes long on a slow disk.
type onLeadership func(quorum.Leadership)

func (f onLeadership) OnLeadership(l quorum.Leadership) { f(l) }
func (onLeadership) OnCommitted(quorum.Committed)       {}
func (onLeadership) OnSnapshot(*quorum.SnapshotReader)  {}
