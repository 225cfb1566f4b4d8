package replica

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// DescribeProducers lists the active producers that this broker's replicas know. Followers answer too, so that an
// operator can compare replicas (KIP-664). A leader that may have been replaced sends its client to the successor.
func (m *Manager) DescribeProducers(in []types.TopicPartition) []DescribeProducersResult {
	results := make([]DescribeProducersResult, len(in))
	for i, tp := range in {
		res := &results[i]
		res.TP = tp
		p, code := m.lookup(types.TopicIDPartition{Topic: tp.Topic, Partition: tp.Partition}, kerrors.UnknownTopicOrPartition)
		if code == kerrors.None {
			v := p.view.Load()
			code = v.readable(-1, false)
			if code == kerrors.None && v.Role == partition.RoleLeader {
				code = p.confirm(v)
			}
			if code == kerrors.None {
				res.Producers = producersOf(v)
			}
		}
		if res.Code = code; code != kerrors.None {
			res.Message = fmt.Sprintf("%.249s-%d: %s", tp.Topic, tp.Partition, code.Error())
		}
	}
	return results
}

func producersOf(v *view) []ProducerState {
	entries := v.log.Producers().All()
	out := make([]ProducerState, 0, len(entries))
	for i := range entries {
		e := &entries[i]
		out = append(out, ProducerState{
			ProducerID: e.ProducerID, ProducerEpoch: int32(e.Epoch), LastSequence: e.LastSequence(),
			LastTimestampMs: e.LastTimestampMs, CoordinatorEpoch: e.CoordinatorEpoch, CurrentTxnStartOffset: e.CurrentTxnFirstOffset,
		})
	}
	return out
}

// DescribeLogDirs describes all data directories. It lists only the logs of the
// partitions in filter. A nil filter means all logs.
func (m *Manager) DescribeLogDirs(filter map[types.TopicPartition]bool) []LogDirDescription {
	var out []LogDirDescription
	byDir := map[string][]LogDescription{}
	for _, l := range m.logs.All() {
		tp := l.TopicPartition()
		if filter != nil && !filter[tp] {
			continue
		}
		byDir[l.Dir().Path] = append(byDir[l.Dir().Path], LogDescription{
			TP: tp, SizeBytes: l.SizeBytes(), OffsetLag: max(0, l.HighWatermark()-l.LogEndOffset()),
		})
		if f := l.Future(); f != nil {
			copied, end := f.Ends()
			byDir[f.Dir().Path] = append(byDir[f.Dir().Path], LogDescription{TP: tp, SizeBytes: f.SizeBytes(), OffsetLag: max(0, end-copied), Future: true})
		}
	}
	cordoned := m.logs.Cordoned()
	for _, dir := range m.dirs() {
		d := LogDirDescription{Path: dir.Path, Cordoned: slices.Contains(cordoned, dir.ID), TotalBytes: -1, UsableBytes: -1}
		if dir.IsOffline() {
			d.Code = kerrors.KafkaStorageError
		} else {
			d.Logs = byDir[dir.Path]
			if total, usable, err := dir.Usage(); err == nil {
				d.TotalBytes, d.UsableBytes = total, usable
			}
		}
		out = append(out, d)
	}
	for _, path := range slices.Concat(m.opts.FailedDirs, m.opts.LeftOutDirs) {
		out = append(out, LogDirDescription{Path: path, Code: kerrors.KafkaStorageError, TotalBytes: -1, UsableBytes: -1})
	}
	return out
}
