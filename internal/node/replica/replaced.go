package replica

import (
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A replica takes a new role only when the metadata is on disk and its own appends have returned. With a hung disk, that is
// never. So a replica that is known to be replaced lets go of its clients at once, in memory: it answers
// NOT_LEADER_OR_FOLLOWER, also to requests that are waiting, and its coordinator resigns. Nothing here takes a lock that an
// append may hold.

// LetGo takes an image that ApplyDelta has not got yet. The leaders that it replaces, and the followers that it removes from
// their ISRs, stop serving until they have their new roles.
func (m *Manager) LetGo(im *image.Image) { m.letGo(im, m.table.Load().all()) }

func (m *Manager) letGo(im *image.Image, parts []*Partition) {
	var replaced []*Partition
	for _, p := range parts {
		v := p.view.Load()
		reg, ok := im.Topics.Partition(p.tp.TopicID, p.tp.Partition)
		if !ok || reg.PartitionEpoch <= v.PartitionEpoch {
			continue
		}
		wasLeader := v.Role == partition.RoleLeader
		if wasLeader && reg.Leader == m.opts.NodeID || !wasLeader && reg.InISR(m.opts.NodeID) {
			continue
		}
		if v.successor() == nil {
			replaced = append(replaced, p)
		}
		p.replacedBy.Store(reg)
	}
	m.reconsider(replaced)
	if len(replaced) > 0 {
		m.opts.OnLetGo()
	}
}

// SetDeposed says whether this broker is known to be fenced, in metadata that it cannot get. While it is, it serves no
// partition that another broker could lead.
func (m *Manager) SetDeposed(isDeposed bool) {
	if m.deposed.Swap(isDeposed) != isDeposed {
		m.reconsider(m.table.Load().all())
	}
}

// reconsider lets waiting requests, mirrors and coordinators see whether their replicas still serve.
func (m *Manager) reconsider(parts []*Partition) {
	m.mirrors.note(parts)
	for _, p := range parts {
		m.waker.wake(p)
		if types.IsInternalTopic(p.tp.Topic) {
			go m.announce(p) // the coordinator may be in an append that hangs
		}
	}
}

// successor returns the state of the partition by which this view is replaced, or nil.
func (v *view) successor() *image.Partition {
	if reg := v.p.replacedBy.Load(); reg != nil && reg.PartitionEpoch > v.PartitionEpoch {
		return reg
	}
	return nil
}

// isWithdrawn reports whether the replica must not act in the role of this view.
func (v *view) isWithdrawn() bool {
	return v.successor() != nil || v.p.unfinished.Load() || !v.Solo && v.p.m.deposed.Load()
}
