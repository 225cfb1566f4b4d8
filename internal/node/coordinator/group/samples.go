package group

import (
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
)

// Sample has the metrics of one group. Counters start at 0 when the shard is loaded.
type Sample struct {
	Group, Type, State string
	Epoch              int32
	Members            int
	Rebalances         int64
	RebalanceMs        int64
	StoppedMs          int64 // the sum over all partitions
	StaticWaitMs       int64
	Stopped            int // number of partitions, or tasks of a streams group, without an owner now
}

// Samples returns the metrics of all groups of consumers, except simple groups.
func (s *Shard) Samples(now coordinator.Now) []Sample {
	var out []Sample
	for _, id := range s.sortedGroups() {
		if g := s.assignedGroup(id, latest); g != nil {
			st := g.Stats(now)
			groupType, _ := typesOf(g)
			out = append(out, Sample{
				Group: id, Type: groupType, State: g.StateName(latest), Epoch: g.Epoch(latest), Members: g.Size(),
				Rebalances: st.Rebalances, RebalanceMs: st.RebalanceMs, StoppedMs: st.StoppedMs, StaticWaitMs: st.StaticWaitMs, Stopped: st.Stopped,
			})
		} else if c := s.classicGroup(now, id); c != nil && c.ProtocolType() == classic.ProtocolType {
			st := c.Stats(now)
			out = append(out, Sample{
				Group: id, Type: typeClassic, State: c.State().String(), Epoch: c.Generation(), Members: c.Size(),
				Rebalances: st.Rebalances, RebalanceMs: st.RebalanceMs, StoppedMs: st.StoppedMs, StaticWaitMs: st.StaticWaitMs, Stopped: st.Stopped,
			})
		}
	}
	return out
}
