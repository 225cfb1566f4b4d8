package server

import (
	"context"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/shareservice"
	"github.com/tidemark-io/tidemark/internal/node/handlers"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/share/sharefetch"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// shares are the parts of a broker that serve the queues of share groups.
type shares struct {
	state  *shareservice.Service
	queues *sharefetch.Manager
	// creator is set once the broker serves clients. Until then no topic is created, and callers try again.
	creator atomic.Pointer[handlers.Broker]
}

func (s *shares) ensureTopic(ctx context.Context, name string) {
	if b := s.creator.Load(); b != nil {
		b.EnsureTopic(ctx, name)
	}
}

// openShares needs the connections to other brokers that openTransactions makes.
func (b *brokerRole) openShares() {
	s, im := &b.shares, func() *image.Image { return b.loader.Image() }
	s.state = shareservice.New(shareservice.Options{
		NodeID: b.cfg.NodeID, Config: b.cfg.ShareState, Replicas: b.replicas, Image: im, Send: b.brokers.Try, InDoubt: b.replicas.InDoubt, Logger: b.log,
		CreateTopic: func(ctx context.Context) { s.ensureTopic(ctx, types.ShareGroupStateTopic) },
	})
	b.onStop(stopServices, infallible(s.state.Close))
	s.queues = sharefetch.New(sharefetch.Options{
		Node: b.cfg.Node, MaxSessions: b.cfg.Requests.MaxShareSessions, Replicas: b.replicas, Store: s.state, Image: im,
		NewestImage:       b.newestImage,
		CreateLetterTopic: s.ensureTopic, AllowsLetters: b.authorizer.AllowsLetters, Send: b.brokers.Try, Logger: b.log,
	})
	b.onStop(stopServices, infallible(s.queues.Close))
}
