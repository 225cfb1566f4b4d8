package server

import (
	"context"
	"iter"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func (s *base) diskSamples() []telemetry.DiskSample {
	var out []telemetry.DiskSample
	for _, d := range s.fs.Disks() {
		now := d.Sample()
		out = append(out, telemetry.DiskSample{Dir: d.Path, TotalBytes: now.TotalBytes, FreeBytes: now.FreeBytes, OldestSync: now.OldestSync, UsualSync: d.SyncDelay()})
	}
	return out
}

// offlineDirectories says for each path of log.dirs whether it has failed. One that failed at the start is not open.
func (b *brokerRole) offlineDirectories() map[string]bool {
	offline := map[string]bool{}
	for _, path := range slices.Concat(b.cfg.DataDirs, b.opts.past.leftOut) {
		offline[filepath.Clean(path)] = true
	}
	for _, d := range b.dataDirs() {
		offline[filepath.Clean(d.Path)] = d.IsOffline()
	}
	return offline
}

// collectQuorumMetrics registers the metrics of the quorum before the others. Without a quorum a broker's start does not
// end, and an alert needs tidemark_controller_active to see that.
func (s *base) collectQuorumMetrics(context.Context) error {
	s.metrics.CollectMetadata(s.metadataSample)
	s.metrics.CollectLosses(s.countOpenLosses)
	return nil
}

func (s *base) metadataSample() telemetry.MetadataSample {
	st := s.node.Status()
	lags := func(states []quorum.ReplicaState) map[int32]int64 {
		out := map[int32]int64{}
		for _, r := range states {
			out[r.NodeID] = max(0, st.HighWatermark-max(0, r.LogEndOffset))
		}
		return out
	}
	return telemetry.MetadataSample{
		AppliedOffset: s.loader.Image().Offset, HighWatermark: st.HighWatermark, LogEndOffset: st.LogEndOffset,
		Epoch: st.LeaderEpoch, LeaderID: st.LeaderID, Active: st.IsLeader,
		VoterLag: lags(st.VoterStates), ObserverLag: lags(st.ObserverStates),
	}
}

func (s *base) brokerSamples() []telemetry.BrokerSample {
	var out []telemetry.BrokerSample
	for br := range s.loader.Image().Cluster.All() {
		b := telemetry.BrokerSample{ID: br.ID, Fenced: br.Fenced}
		if len(br.Endpoints) > 0 {
			b.Address = net.JoinHostPort(br.Endpoints[0].Host, strconv.Itoa(int(br.Endpoints[0].Port)))
		}
		if br.Rack != nil {
			b.Rack = *br.Rack
		}
		out = append(out, b)
	}
	return out
}

func (c *controllerRole) controllerSample() telemetry.ControllerSample {
	out := telemetry.ControllerSample{UncleanElections: c.shell.UncleanElections()}
	for t := range c.loader.Image().Topics.All() {
		out.Topics++
		out.Partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			if p.Leader == recordschema.NoLeader {
				out.Offline++
			}
			if p.Leader != p.PreferredReplica() {
				out.WithoutPreferredLeader++
			}
		}
	}
	return out
}

func (b *brokerRole) cleanerSample() telemetry.CleanerSample {
	st := b.logs.CleanerStats()
	out := telemetry.CleanerSample{
		DirtiestRatio: st.DirtiestRatio, Overdue: time.Duration(st.LateMs) * time.Millisecond, SinceLook: time.Since(st.LastLook),
		Failed: st.Failed, FailedBytes: st.FailedBytes, LongestRun: st.LongestRun, FullestMap: st.MapShare, Topics: map[string]telemetry.CleanedTopic{},
	}
	for topic, t := range st.Topics {
		out.Topics[topic] = telemetry.CleanedTopic(t)
	}
	return out
}

func (b *brokerRole) partitionSamples() iter.Seq[telemetry.PartitionSample] {
	return func(yield func(telemetry.PartitionSample) bool) {
		for t := range b.loader.Image().Topics.All() {
			for i, p := range t.Partitions {
				if !yield(b.partitionSample(types.TopicPartition{Topic: t.Name, Partition: int32(i)}, p)) {
					return
				}
			}
		}
	}
}

func (b *brokerRole) partitionSample(tp types.TopicPartition, p *image.Partition) telemetry.PartitionSample {
	out := telemetry.PartitionSample{Topic: tp.Topic, Partition: tp.Partition, Leader: p.Leader, Replicas: p.Replicas, InSync: len(p.ISR)}
	out.LeaderEpoch, out.Eligible = p.LeaderEpoch, len(p.ELR)
	out.Adding, out.Reassigning = len(p.AddingReplicas), p.Reassigning()
	out.IsReplica, out.Leads = p.HasReplica(b.cfg.NodeID), p.Leader == b.cfg.NodeID
	l, ok := b.logs.Get(tp)
	if !ok {
		return out
	}
	out.HasLog = true
	out.LogStartOffset, out.HighWatermark, out.LastStableOffset = l.LogStartOffset(), l.HighWatermark(), l.LastStableOffset()
	out.LogEndOffset, out.DurableEndOffset, out.SizeBytes = l.LogEndOffset(), l.DurableEndOffset(), l.SizeBytes()
	out.NotDurableBytes = l.AckedNotDurableBytes()
	if len(p.Replicas) > 1 {
		out.KeptOffsets = b.replicas.KeptOffsets(tp)
	}
	if r, ok := b.replicas.Replication(tp); ok {
		out.UnderMinISR, out.AtMinISR = r.UnderMinISR, r.AtMinISR
		for _, f := range r.Followers {
			out.Followers = append(out.Followers, telemetry.FollowerSample{ID: f.ID, LagRecords: max(0, out.LogEndOffset-max(f.Position, out.LogStartOffset))})
		}
	}
	return out
}
