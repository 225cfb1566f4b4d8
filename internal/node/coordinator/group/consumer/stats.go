package consumer

import (
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/cost"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// stats measures what a group's rebalances cost, in partitions.
type stats struct{ cost.Meter[unit] }

// Stats returns what the group's rebalances have cost.
func (g *Group) Stats(now coordinator.Now) cost.Stats { return g.soft.stats.Stats(now) }

func (s *stats) retargeted(members []*Member) {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = m.ID
	}
	s.Retargeted(ids)
}

// moved records one step of a member towards its target.
func (s *stats) moved(now coordinator.Now, old, m *Member, epoch int32) {
	each(m.Revoking, func(t types.UUID, p int32) {
		if _, already := epochOf(old.Revoking, t, p); !already {
			s.Stop(unit{t, p}, now.TickMs)
		}
	})
	each(m.Assigned, func(t types.UUID, p int32) { s.Start(unit{t, p}, now) })
	if m.reconciledTo(epoch) {
		s.Arrived(now, m.ID)
	}
}

// succeeded records that a static member was replaced. A rebalance that has waited for it now waits for its
// successor, unless that has reached the target meanwhile, or is gone too.
func (g *Group) succeeded(now coordinator.Now, old, successor string) {
	s := &g.soft.stats
	s.Replaced(old, successor)
	m, ok := g.members.Get(successor, latest)
	if !ok || m.reconciledTo(g.AssignmentEpoch(latest)) {
		s.Arrived(now, successor)
	}
	if ok && m.reconciledTo(g.Epoch(latest)) {
		s.Settled(now)
	}
}

// removed records that a member was removed. Its partitions have stopped at the time
// since.
func (s *stats) removed(now coordinator.Now, m *Member, since int64) {
	each(m.Assigned, func(t types.UUID, p int32) { s.Stop(unit{t, p}, since) })
	each(m.Revoking, func(t types.UUID, p int32) { s.Stop(unit{t, p}, since) })
	s.Returned(now, m.ID)
	s.Arrived(now, m.ID)
}
