package server

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// leaderlessInterval is the time between two looks for partitions without a leader. One that has none at two in a
// row is not in the middle of an election.
const leaderlessInterval = 5 * time.Second

// waitingReasons says for each partition without a leader why it has none.
type waitingReasons map[types.TopicPartition]string

// warnOfLeaderless logs why partitions of this broker stay without a leader, until ctx ends. An only replica needs
// no election.
func (b *brokerRole) warnOfLeaderless(ctx context.Context) {
	select {
	case <-b.replicas.Replicated():
	case <-ctx.Done():
	}
	var before, told waitingReasons
	for tick := time.Tick(leaderlessInterval); ctx.Err() == nil; {
		now := leaderlessOn(b.loader.Image(), b.cfg.NodeID)
		lasting := maps.Clone(now)
		maps.DeleteFunc(lasting, func(tp types.TopicPartition, why string) bool { return before[tp] != why })
		for why, partitions := range lasting.since(told) {
			b.log.Warn("partitions have no leader: "+why+`, run "tidemark cluster accept-loss", which shows first what is lost`,
				"partitions", len(partitions), "first", slices.Min(partitions))
		}
		before = now
		told = lasting
		select {
		case <-tick:
		case <-ctx.Done():
		}
	}
}

// since returns the names of the partitions that were not waiting for the same reason before, by reason.
func (w waitingReasons) since(before waitingReasons) map[string][]string {
	news := map[string][]string{}
	for tp, why := range w {
		if before[tp] != why {
			news[why] = append(news[why], tp.String())
		}
	}
	return news
}

func leaderlessOn(im *image.Image, broker int32) waitingReasons {
	found := waitingReasons{}
	for t := range im.Topics.All() {
		for i, p := range t.Partitions {
			if p.Leader == recordschema.NoLeader && len(p.Replicas) > 1 && p.HasReplica(broker) {
				found[types.TopicPartition{Topic: t.Name, Partition: int32(i)}] = whyNoLeader(p)
			}
		}
	}
	return found
}

// whyNoLeader follows the order in which the controller elects. The text leads up to accepting a loss.
func whyNoLeader(p *image.Partition) string {
	const goneForGood = "; start those that are down, or repair their disks. If they are gone for good"
	complete := slices.Sorted(slices.Values(slices.Concat(p.ISR, p.ELR, p.Restarted)))
	switch {
	case len(p.Restarted) > 0 && len(complete) > 1:
		return fmt.Sprintf("after a crash, the logs of the complete replicas on the brokers %v must be compared", complete) + goneForGood
	case len(complete) > 0:
		return fmt.Sprintf("only the brokers %v are known to have all records", complete) + goneForGood
	case len(p.LastKnownELR) > 0:
		return fmt.Sprintf("after a crash, they wait for their last leader, broker %d; start it, or repair its disk. If it is gone for good", p.LastKnownELR[0])
	}
	return "their last leader has lost records, and no other replica is known to have them all. When all replicas that still exist are up"
}
