package replica

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Ends returns the high watermarks of this broker's replicas, for the series of the history. It leaves out internal
// topics, and takes no lock.
func (m *Manager) Ends() (samples []series.Sample) {
	for h := range m.table.Load().topics() {
		if types.IsInternalTopic(h.name) {
			continue
		}
		s := series.Sample{Topic: h.name, TopicID: h.id}
		for _, p := range h.parts {
			if p == nil {
				continue
			}
			v := p.view.Load()
			o := series.OffsetsOf(p.tp.Partition)
			o.New = v.LeaderEpoch == 0
			o.Follows = v.Leader != m.opts.NodeID && !v.Solo
			if v.log != nil && !v.deleted && (v.InSync || !o.Follows) {
				o.End = v.log.HighWatermark()
			}
			s.Partitions = append(s.Partitions, o)
		}
		samples = append(samples, s)
	}
	slices.SortFunc(samples, func(a, b series.Sample) int { return cmp.Compare(a.Topic, b.Topic) })
	return samples
}
