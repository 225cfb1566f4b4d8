package replica

import (
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// rackAwareSelector is the one value of replica.selector.class that has an effect.
const rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// nearReplica returns the follower from which a consumer should read, or noReplica (KIP-392).
func (p *Partition) nearReplica(in *FetchInput, offset int64) int32 {
	if !p.mayRedirect(in) {
		return noReplica
	}
	brokers := p.m.image.Load().Cluster
	near := func(id int32) bool {
		b, ok := brokers.Broker(id)
		if !ok || b.Fenced || b.InControlledShutdown || b.Rack == nil || *b.Rack != in.RackID {
			return false
		}
		_, ok = b.Endpoint(in.Listener)
		return ok
	}
	if near(p.m.opts.NodeID) {
		return noReplica
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.vouchForFeeds(p.core)
	if id, ok := p.core.ReadReplica(in.nowMs, offset, near); ok {
		return id
	}
	return noReplica
}

// serves returns the error for a fetch that this replica does not answer.
//
// A follower that falls behind would keep its consumers waiting for records that the leader has. So it
// sends them back once it is out of the ISR. If it is cut off from the controllers too, it does not learn
// that, and goes by its leader's silence.
func (p *Partition) serves(v *view, in *FetchInput, fp *FetchPartition) kerrors.Code {
	code := v.readable(fp.CurrentLeaderEpoch, in.leaderOnly())
	if code != kerrors.None || v.Role != partition.RoleFollower || in.ReplicaID != consumerReplica {
		return code
	}
	if f := p.fetcher.Load(); !v.InSync || f != nil && in.nowMs-f.heardMs.Load() > p.m.opts.Config.LagTimeMaxMs {
		return kerrors.NotLeaderOrFollower
	}
	return kerrors.None
}

// noteConsumer notes that a consumer reads from this follower. From then on it wants to hear of every
// new high watermark at once. That doubles its fetches, so other followers do not ask for it.
func (p *Partition) noteConsumer(l *log.Log) {
	if p.consumed.Load() || p.consumed.Swap(true) {
		return
	}
	if f := p.fetcher.Load(); f != nil && l.HighWatermark() < l.LogEndOffset() {
		f.interrupt(p) // the fetch that waits at the leader has not asked
	}
}

// mayRedirect reports whether a consumer may be sent to a follower.
func (p *Partition) mayRedirect(in *FetchInput) bool {
	return in.RackID != "" && p.m.opts.Config.Selector == rackAwareSelector
}
