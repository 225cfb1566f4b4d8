package server

import (
	"github.com/tidemark-io/tidemark/internal/extension/series/keeper"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sampler"
)

// keepSeries starts to sample the topics and groups of this broker for its history.
func (b *brokerRole) keepSeries() {
	s := &sampler.Sampler{
		NodeID: b.cfg.NodeID, Keeper: keeper.New(b.history.Store), Replicas: b.replicas,
		Groups: b.groups.Progress().Samples, Image: b.loader.Image, Send: b.brokers.Try,
	}
	s.Begin()
	b.series = sampler.NewReader(s.Keeper)
	b.whileServing(s.Run)
}
