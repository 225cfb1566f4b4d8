package replica

import (
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Brokers may differ in their clocks and in their defaults for topics. A follower that deleted records by its own
// would lack them when it leads, and the others would follow its log start. So the log manager asks here first.

// DecidesRetention is log.ManagerOptions.DecidesRetention. It is true only for a leader that cannot have been replaced.
func (m *Manager) DecidesRetention(l *log.Log) bool {
	p, v := m.partitionOf(l)
	return p != nil && v.leading(-1) == kerrors.None && p.confirm(v) == kerrors.None
}

// MayCompact is log.ManagerOptions.MayCompact. If only this broker's default says that a topic is compacted, a follower
// waits until its leader says so too.
func (m *Manager) MayCompact(l *log.Log) bool {
	p, v := m.partitionOf(l)
	if p == nil {
		return false
	}
	_, setForTopic := m.image.Load().Configs.Value(image.ResourceTopic, p.tp.Topic, "cleanup.policy")
	return setForTopic || v.Role == partition.RoleLeader || p.leaderCompacts.Load()
}

// partitionOf returns nil for a log that has no role, or may have missed a change of its settings.
func (m *Manager) partitionOf(l *log.Log) (*Partition, *view) {
	tp := l.TopicPartition()
	p := m.table.Load().get(tp.Topic, tp.Partition)
	if p == nil || p.isDeferred.Load() {
		return nil, nil
	}
	v := p.view.Load()
	if v.log != l {
		return nil, nil
	}
	return p, v
}
