package eventlog

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/grouploss"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/history/store"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// metadataLagMs is how far this broker's metadata may be behind that of the broker that found a loss.
const metadataLagMs = 60_000

// roundsPerPass is over how many rounds the search for deleted groups is spread, if there are many.
const roundsPerPass = 12

// KeepLosses loads the ledger of lost records. Until ctx ends, it then merges the ledger of one peer in each interval,
// and ends the losses that are acknowledged or deleted. So every broker has all losses, and any may be down.
func (s *Sampler) KeepLosses(ctx context.Context) {
	_ = await(ctx, s.Monitor.Losses.Load) // after an error, the loop does not begin
	merged := map[int32]uint32{}          // the digest of each peer's last answer
	for round := 0; ctx.Err() == nil; round++ {
		var peers []int32
		for b := range s.Image().Cluster.All() {
			if !b.Fenced && b.ID != s.NodeID {
				peers = append(peers, b.ID)
			}
		}
		if len(peers) > 0 {
			peer := peers[(round+int(s.NodeID))%len(peers)]
			merged[peer] = s.mergeLosses(ctx, peer, merged[peer])
		}
		s.settleLosses(ctx, round)
		_ = wait.Sleep(ctx, store.IntervalMs*time.Millisecond)
	}
}

// mergeLosses fetches a peer's ledger unless it still has the known digest, and returns the digest that is merged now.
func (s *Sampler) mergeLosses(ctx context.Context, peer int32, known uint32) uint32 {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	resp, err := s.Send(ctx, peer, grouploss.LossesRequest(known))
	if err != nil {
		return known
	}
	losses, digest, err := grouploss.LossesIn(resp.(*kmsg.DescribeClusterResponse))
	if err != nil {
		return known
	}
	s.Monitor.Losses.Merge(losses...)
	return digest
}

func (s *Sampler) settleLosses(ctx context.Context, round int) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	atMs := nowMs()
	deleted := map[string]bool{}
	for _, group := range s.Monitor.Losses.Groups(round%roundsPerPass, roundsPerPass) {
		deleted[group] = s.Groups.IsGone(ctx, group)
	}
	im := s.Image()
	acknowledged, _ := im.Configs.Value(image.ResourceBroker, "", history.AcknowledgedSetting)
	s.Monitor.Losses.Settle(atMs, config.SplitList(acknowledged), func(l *grouploss.Loss) bool {
		topic, exists := im.Topics.ByName(l.Topic)
		topicIsGone := !exists || topic.ID.String() != l.TopicID
		return deleted[l.Group] && l.StartedMs < atMs || topicIsGone && atMs-l.StartedMs > metadataLagMs
	})
}
