package server

import (
	"fmt"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/peer"
)

// controllerChannel returns a new connection to the active controller. The controller answers the
// requests of one connection in turn, each after its commit. So heartbeats have their own, or a flood
// of other requests would get a healthy broker fenced. ISR changes have one too, because producers
// wait for them. Call it before the quorum starts. A maxInFlight of 0 means the default.
func (s *base) controllerChannel(maxInFlight int) *peer.Channel {
	c := peer.NewChannel(peer.ChannelOptions{
		ClientID: fmt.Sprintf("broker-%d", s.cfg.NodeID), Dialer: s.toControllers, MaxInFlight: maxInFlight, Logger: s.log,
		Timeout: time.Duration(s.cfg.Lifecycle.ControllerSocketTimeoutMs) * time.Millisecond,
	})
	s.channels = append(s.channels, c)
	s.onStop(stopAsking, infallible(c.Close))
	return c
}

// pointChannels points the channels to the quorum's leader.
func (s *base) pointChannels(l quorum.Leadership) {
	s.pointed.mu.Lock()
	defer s.pointed.mu.Unlock()
	s.pointChannelsLocked(l)
}

// pointChannelsAhead points them to a leader of which the quorum has not told, because it waits for its disk.
func (s *base) pointChannelsAhead(l quorum.Leadership) {
	s.pointed.mu.Lock()
	defer s.pointed.mu.Unlock()
	if l.Epoch > s.pointed.epoch && l.LeaderID != s.cfg.NodeID {
		s.pointChannelsLocked(l)
	}
}

// pointed is where the channels lead.
type pointed struct {
	mu    sync.Mutex
	epoch int32 // of their leader, or 0 if they have none
}

func (s *base) pointChannelsLocked(l quorum.Leadership) {
	s.pointed.epoch = 0
	if l.LeaderID >= 0 {
		s.pointed.epoch = l.Epoch
	}
	addr := l.Address
	if l.IsSelf { // the advertised address may lead somewhere else from here
		addr = s.controllers.Addr(s.cfg.ControllerListeners[0].Listener).String()
	} else if addr != "" {
		s.log.Info("following the active controller", "node", l.LeaderID, "epoch", l.Epoch, "address", addr)
	}
	for _, c := range s.channels {
		c.SetTarget(peer.Target{NodeID: l.LeaderID, Address: addr})
	}
}

// onLeadership makes a quorum.Listener from a function. Unlike a publisher of the loader, it
// does not wait for the replicas to apply an image, which takes long on a slow disk.
type onLeadership func(quorum.Leadership)

func (f onLeadership) OnLeadership(l quorum.Leadership) { f(l) }
func (onLeadership) OnCommitted(quorum.Committed)       {}
func (onLeadership) OnSnapshot(*quorum.SnapshotReader)  {}
