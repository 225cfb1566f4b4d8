package replica

import (
	"github.com/tidemark-io/tidemark/internal/partition"
	"github.com/tidemark-io/tidemark/internal/types"
)

// Replication is what only the leader knows about a partition.
type Replication struct {
	UnderMinISR bool
	Followers   []partition.Follower
}

// Replication describes a partition. It returns false unless this broker leads it and there
// are other replicas.
func (m *Manager) Replication(tp types.TopicPartition) (Replication, bool) {
	p := m.table.Load().get(tp.Topic, tp.Partition)
	if p == nil {
		return Replication{}, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.view.Load()
	return Replication{UnderMinISR: v.UnderMinISR(), Followers: p.core.Followers()}, v.Role == partition.RoleLeader && !v.Solo
}

// UnreportedDirs returns at most limit replicas that are in another data directory than the
// metadata says, by the directory they are in. The controller needs to know that to choose
// other leaders when a directory fails (KIP-858). Partitions without other replicas are left
// out, because there is nobody to choose.
func (m *Manager) UnreportedDirs(limit int) map[types.UUID][]types.TopicIDPartition {
	im, out := m.image.Load(), map[types.UUID][]types.TopicIDPartition{}
	for _, p := range m.table.Load().all() {
		l := p.view.Load().log
		id, reg := m.assigned(im, p.tp.TopicPartition())
		if l == nil || reg == nil || id != p.tp.TopicID || len(reg.Replicas) == 1 {
			continue
		}
		if known, _ := reg.Directory(m.opts.NodeID); known != l.Dir().ID && limit > 0 {
			out[l.Dir().ID] = append(out[l.Dir().ID], p.tp)
			limit--
		}
	}
	return out
}
