package server

import (
	"github.com/tidemark-io/tidemark/internal/extension/series/keeper"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sampler"
)

// keepSeries starts to sample the topics and groups of this broker for its history.
func (b *brokerRole) keepSeries() {
	trackedBytes := keeper.MaxTrackedBytes
	if limit := b.cfg.Memory.LimitBytes; limit > 0 {
		trackedBytes = int(min(limit/64, keeper.MaxTrackedBytes))
	}
	groups := b.groups.Progress(2 * trackedBytes) // more than the keeper follows, so that it notices and says so
	s := &sampler.Sampler{
		NodeID: b.cfg.NodeID, Keeper: keeper.New(b.history.Store), Replicas: b.replicas,
		Groups: groups.Samples, Image: b.loader.Image, Send: b.brokers.Try,
	}
	s.Keeper.LimitTo(trackedBytes)
	s.Begin()
	b.series = sampler.NewReader(s.Keeper)
	b.whileServing(s.Run)
}
