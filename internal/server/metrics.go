package server

import (
	"context"
	"iter"
	"net"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/quorum"
	"github.com/tidemark-io/tidemark/internal/telemetry"
	"github.com/tidemark-io/tidemark/internal/types"
)

// collectMetrics registers the metrics that are read only when somebody scrapes them.
// Between scrapes they cost nothing.
func (s *Server) collectMetrics(context.Context) error {
	s.metrics.CollectSockets("broker", s.clients.Stats)
	s.metrics.CollectSockets("controller", s.controller.Stats)
	s.metrics.CollectMetadata(s.metadataSample)
	s.metrics.CollectCluster(s.brokerSamples)
	s.metrics.CollectDisks(s.diskSamples)
	if !s.cfg.IsBroker {
		return nil
	}
	for name, l := range s.tls {
		s.metrics.CollectTLS(name, l.sample)
	}
	for kind, waiting := range s.replicas.Waiting() {
		s.metrics.CollectPurgatory(kind, waiting)
	}
	s.metrics.CollectRecovery(s.logs.SetAsideBatches)
	s.metrics.CollectISRChanges(s.replicas.ISRChanges)
	s.metrics.CollectCleaner(s.cleanerSample)
	s.metrics.CollectPartitions(s.partitionSamples)
	s.metrics.CollectTransactions(s.transactionSample)
	s.metrics.CollectGroups(s.groupSamples)
	return nil
}

func (s *Server) diskSamples() []telemetry.DiskSample {
	var out []telemetry.DiskSample
	for _, d := range s.fs.Disks() {
		now := d.Sample()
		out = append(out, telemetry.DiskSample{Dir: d.Path, TotalBytes: now.TotalBytes, FreeBytes: now.FreeBytes, OldestSync: now.OldestSync})
	}
	return out
}

func (s *Server) cleanerSample() telemetry.CleanerSample {
	st := s.logs.CleanerStats()
	out := telemetry.CleanerSample{
		DirtiestRatio: st.DirtiestRatio, Overdue: time.Duration(st.LateMs) * time.Millisecond, SinceLook: time.Since(st.LastLook),
		Failed: st.Failed, FailedBytes: st.FailedBytes, LongestRun: st.LongestRun, FullestMap: st.MapShare, Topics: map[string]telemetry.CleanedTopic{},
	}
	for topic, t := range st.Topics {
		out.Topics[topic] = telemetry.CleanedTopic(t)
	}
	return out
}

func (s *Server) metadataSample() telemetry.MetadataSample {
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

func (s *Server) brokerSamples() []telemetry.BrokerSample {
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

func (s *Server) partitionSamples() iter.Seq[telemetry.PartitionSample] {
	return func(yield func(telemetry.PartitionSample) bool) {
		for t := range s.loader.Image().Topics.All() {
			for i, p := range t.Partitions {
				if !yield(s.partitionSample(types.TopicPartition{Topic: t.Name, Partition: int32(i)}, p)) {
					return
				}
			}
		}
	}
}

func (s *Server) partitionSample(tp types.TopicPartition, p *image.Partition) telemetry.PartitionSample {
	out := telemetry.PartitionSample{Topic: tp.Topic, Partition: tp.Partition, Leader: p.Leader, Replicas: p.Replicas, InSync: len(p.ISR)}
	out.LeaderEpoch, out.Eligible = p.LeaderEpoch, len(p.ELR)
	l, ok := s.logs.Get(tp)
	if !ok {
		return out
	}
	out.HasLog = true
	out.LogStartOffset, out.HighWatermark, out.LastStableOffset = l.LogStartOffset(), l.HighWatermark(), l.LastStableOffset()
	out.LogEndOffset, out.DurableEndOffset, out.SizeBytes = l.LogEndOffset(), l.DurableEndOffset(), l.SizeBytes()
	out.NotDurableBytes = l.AckedNotDurableBytes()
	if r, ok := s.replicas.Replication(tp); ok {
		out.UnderMinISR = r.UnderMinISR
		for _, f := range r.Followers {
			out.Followers = append(out.Followers, telemetry.FollowerSample{ID: f.ID, LagRecords: max(0, out.LogEndOffset-max(f.Position, out.LogStartOffset))})
		}
	}
	return out
}
