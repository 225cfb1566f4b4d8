package replica

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// minFollowingMs is the least time for which a fetch shows that its sender follows this broker.
const minFollowingMs = 1500

// InDoubt reports whether another broker may lead a partition without this one knowing it. Only the lease
// counts here, because a coordinator in doubt asks its followers by committing a record. That costs little, so
// it doubts as soon as a renewal is overdue: a lease may be long, and an election does not wait for its end.
func (m *Manager) InDoubt(tp types.TopicPartition) bool {
	p := m.table.Load().get(tp.Topic, tp.Partition)
	return p != nil && !p.view.Load().Solo && p.lease() != brokerlease.Steady
}

func (p *Partition) inDoubt(v *view) bool {
	return !v.Solo && p.lease() == brokerlease.Expired
}

// lease returns the broker's lease, which vouches only for the partitions that have got all metadata. It is read first,
// because a partition is deferred before the renewal that would cover its change.
func (p *Partition) lease() brokerlease.State {
	if lease := p.m.opts.Lease(); !p.isDeferred.Load() {
		return lease
	}
	return brokerlease.Expired
}

// confirm returns NOT_LEADER_OR_FOLLOWER unless the lease or the followers confirm this replica's role. The
// client then looks for the leader again. Call it for every answer that a client takes as final.
func (p *Partition) confirm(v *view) kerrors.Code {
	if v.isWithdrawn() {
		return kerrors.NotLeaderOrFollower
	}
	if !p.inDoubt(v) {
		return kerrors.None
	}
	sinceMs := p.m.opts.SteadyMs() - max(minFollowingMs, 3*p.m.opts.Config.FetchWaitMaxMs)
	follows := func(id int32) bool {
		return slices.ContainsFunc(p.feeds(), func(e *fed) bool { return e.follower == id && e.feed.aliveMs.Load() >= sinceMs })
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.core.Confirmed(follows) {
		return kerrors.None
	}
	return kerrors.NotLeaderOrFollower
}

// leaseFor returns the state by which an append is acknowledged. If a better one may let it go on,
// the next renewal wakes the partition.
func (p *Partition) leaseFor(v *view, a partition.Append) brokerlease.State {
	if a.Acks != 1 || v.Solo {
		return brokerlease.Expired // the others never rely on it
	}
	if lease := p.lease(); lease == brokerlease.Steady {
		return lease
	}
	p.m.awaitingLease.add(p)
	return p.lease() // it may have been renewed before p was on the list
}

// LeaseRenewed lets the appends with acks=1 look at the lease again.
func (m *Manager) LeaseRenewed() {
	m.awaitingLease.each(func(p *Partition) bool {
		m.waker.wake(p)
		return false
	})
}
