package server

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/eventlog"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/diskwatch"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The thresholds of monitoring/alerts.yml.
const (
	diskFillingShare    = 10 // a tenth is free
	caughtUpMs          = 5000
	unappliedRecords    = 20 // an idle controller writes two a second
	mirrorLagMs         = 300_000
	mirrorLagRecords    = 1_000_000
	mirrorCommitsAgeSec = 60
	backupBacklogMs     = 3_600_000
)

type subjects = []eventlog.Subject

// conditions has all that can alert about the cluster. No For is longer than that of its alert.
func (s *Server) conditions() []eventlog.Condition {
	const twoChecks = 5 * time.Second
	b := s.broker
	// Only the quorum is checked during the start, which may be waiting for it.
	when := func(hasRole bool, check func() subjects) func() subjects {
		return func() subjects {
			if !hasRole || s.starting.Load() != nil {
				return nil
			}
			return check()
		}
	}
	node := func(check func() subjects) func() subjects { return when(true, check) }
	controller := func(check func() subjects) func() subjects { return when(s.controller != nil, check) }
	broker := func(check func() subjects) func() subjects { return when(b != nil, check) }
	return []eventlog.Condition{
		{Kind: finding.QuorumLost, For: twoChecks, Check: s.withoutQuorum()},
		{Kind: finding.BrokerDown, For: 30 * time.Second, Check: controller(s.fencedBrokers)},
		{Kind: finding.PartitionsOffline, For: twoChecks, Check: controller(s.offlinePartitions)},
		{Kind: finding.UnderMinISR, Check: broker(b.underMinISR())},
		{Kind: finding.UnderReplicated, For: 2 * time.Minute, Check: broker(b.underReplicated)},
		{Kind: finding.BrokerUnreachable, For: twoChecks, Check: broker(b.unreachableBrokers)},
		{Kind: finding.VoterLagging, For: 2 * time.Minute, Check: controller(s.laggingVoters)},
		{Kind: finding.MetadataLagging, For: 2 * time.Minute, Check: node(s.laggingBrokers)},
		{Kind: finding.ConfigMismatch, For: 5 * time.Minute, Check: broker(b.differs)},
		{Kind: finding.RetentionHeld, For: twoChecks, Check: broker(b.isHeld)},
		{Kind: finding.RecordsMissing, For: 2 * time.Minute, Check: broker(b.unservedReplicas(true))},
		{Kind: finding.ReplicasOffline, For: 2 * time.Minute, Check: broker(b.unservedReplicas(false))},

		{Kind: finding.DiskOffline, Check: broker(b.offlineDisks)},
		{Kind: finding.DiskFull, Live: true, Check: s.disksThat(func(d *diskwatch.Disk) bool { return d.Health().Full })},
		{Kind: finding.DiskHung, Live: true, Check: s.disksThat((*diskwatch.Disk).Hangs)},
		{Kind: finding.DiskSlow, Check: s.disksThat((*diskwatch.Disk).IsSlow)},
		{Kind: finding.DiskFilling, For: 5 * time.Minute, Check: s.disksThat(isFilling)},
		{Kind: finding.CertificateExpired, Check: node(s.certificatesThat(exposure.Expired))},
		{Kind: finding.CertificateExpiring, Check: node(s.certificatesThat(exposure.Due, exposure.Urgent))},
		{Kind: finding.MemoryLow, For: 2 * time.Minute, Check: func() subjects { return s.selfIf(s.memory.IsShort()) }},
		{Kind: finding.MemoryExhausted, Linger: time.Minute, Check: s.selfIfRising(s.memoryRefusals)},

		{Kind: finding.CompactionFailing, For: 2 * time.Minute, Check: broker(func() subjects { return s.selfIf(b.logs.CleanerStats().Failed > 0) })},
		{Kind: finding.TransactionHanging, For: 2 * time.Minute, Check: broker(b.hangingTransactions)},
		{Kind: finding.TransactionTorn, Linger: time.Minute, Check: broker(s.selfIfRising(func() int64 { return b.transactions.Stats().Torn }))},
		{Kind: finding.MirrorHeld, For: 2 * time.Minute, Check: broker(b.mirrorsThat(func(r mirroring.Report) bool { return r.Hold != "" }))},
		{Kind: finding.MirrorDisconnected, For: 2 * time.Minute, Check: broker(b.mirrorsThat(func(r mirroring.Report) bool { return r.Link != mirroring.LinkUp }))},
		{Kind: finding.MirrorLagging, For: 5 * time.Minute, Check: broker(b.laggingMirrors)},
		{Kind: finding.MirrorCommitsStale, For: 5 * time.Minute, Check: broker(b.staleMirrorCommits)},
		{Kind: finding.BucketUnavailable, For: 2 * time.Minute, Check: broker(b.withoutBucket)},
		{Kind: finding.BucketBypassed, Linger: time.Minute, Check: broker(b.bypassesBucket)},
		{Kind: finding.TieredReadsFailing, For: 2 * time.Minute, Check: broker(b.tieredThat(func(t telemetry.TieredSample) bool { return t.ReadCause != "" }))},
		{Kind: finding.TieredUploadsLate, For: 10 * time.Minute, Check: broker(b.tieredThat(func(t telemetry.TieredSample) bool { return t.Cause != "" }))},
		{Kind: finding.RestorePointOverdue, Check: broker(b.backupsThat(func(p telemetry.BackupSample) bool { return p.AgeMs > p.AgeLimitMs }))},
		{Kind: finding.RestorePointBacklog, Check: broker(b.backupsThat(func(p telemetry.BackupSample) bool { return p.BacklogMs > p.AgeLimitMs+backupBacklogMs }))},
		{Kind: finding.RestoreHold, For: time.Hour, Check: broker(func() subjects { return clusterIf(b.restoreHold.Load()) })},
	}
}

// recordFindings runs until the stop begins. Nothing waits for it.
func (s *Server) recordFindings(context.Context) error {
	ctx, cancel := context.WithCancel(s.background)
	s.onRelease(stopOwnClients, infallible(cancel))
	go s.history.Watch(ctx, s.conditions())
	return nil
}

func clusterIf(holds bool) subjects {
	if !holds {
		return nil
	}
	return subjects{{}}
}

func (s *base) selfIf(holds bool) subjects {
	if !holds {
		return nil
	}
	return subjects{{Node: &s.cfg.NodeID}}
}

func (s *base) selfIfRising(counter func() int64) func() subjects {
	var before int64
	return func() subjects {
		rise := counter() - before
		if rise <= 0 {
			return nil
		}
		before += rise
		return subjects{{Node: &s.cfg.NodeID, Count: rise}}
	}
}

// partitionSet has partitions by topic.
type partitionSet map[string][]history.Partition

func (set partitionSet) add(topic string, partition int32) {
	set[topic] = append(set[topic], history.Partition{Index: partition})
}

func (set partitionSet) subjects() subjects {
	if len(set) == 0 {
		return nil
	}
	var s eventlog.Subject
	for _, topic := range slices.Sorted(maps.Keys(set)) {
		s.Topics = append(s.Topics, history.Topic{Name: topic, Partitions: set[topic]})
	}
	return subjects{s}
}

func (s *base) partitionsThat(match func(types.TopicPartition, *image.Partition) bool) subjects {
	set := partitionSet{}
	for t := range s.loader.Image().Topics.All() {
		for i, p := range t.Partitions {
			if match(types.TopicPartition{Topic: t.Name, Partition: int32(i)}, p) {
				set.add(t.Name, int32(i))
			}
		}
	}
	return set.subjects()
}

// withoutQuorum holds while this node knows no active controller, or is one that cannot commit. Voters with a hung or full disk
// still answer heartbeats, and so keep it in office. It does not hold for a new cluster that waits for its first election.
func (s *base) withoutQuorum() func() subjects {
	var commits commitWatch
	return func() subjects {
		st := s.node.Status()
		proposedEnd, _, _ := s.node.NextOffset() // 0 unless this node leads
		// A single voter reports its disk instead.
		if commits.stalled(st.HighWatermark, proposedEnd) && len(st.Voters) > 1 {
			return subjects{{Node: &s.cfg.NodeID, Name: history.CommitsStalled}}
		}
		return s.selfIf(st.LeaderID < 0 && st.LogEndOffset > 0 && st.LeaderEpoch > 0)
	}
}

// commitWatch has the offsets of the metadata log at the previous check.
type commitWatch struct{ highWatermark, proposedEnd int64 }

// stalled reports whether proposals have waited since the previous check, and none was committed.
func (w *commitWatch) stalled(highWatermark, proposedEnd int64) bool {
	before := *w
	*w = commitWatch{highWatermark, proposedEnd}
	return highWatermark == before.highWatermark && min(proposedEnd, before.proposedEnd) > highWatermark
}

func (s *base) fencedBrokers() (down subjects) {
	for b := range s.loader.Image().Cluster.All() {
		if b.Fenced {
			down = append(down, eventlog.Subject{Node: new(b.ID)})
		}
	}
	return down
}

// laggingVoters leaves out brokers that are down.
func (s *base) laggingVoters() subjects {
	return notCaughtUp(s.node.Status().VoterStates, time.Now().UnixMilli(), func(id int32) bool {
		b, isBroker := s.loader.Image().Cluster.Broker(id)
		return id != s.cfg.NodeID && (!isBroker || !b.Fenced)
	})
}

// laggingBrokers has the live brokers that do not fetch the metadata log from this node, and this one if it does not apply it.
func (s *base) laggingBrokers() subjects {
	st, im := s.node.Status(), s.loader.Image()
	isUp := func(id int32) bool {
		b, isBroker := im.Cluster.Broker(id)
		return isBroker && !b.Fenced
	}
	self := s.selfIf(isUp(s.cfg.NodeID) && st.HighWatermark-im.Offset > unappliedRecords)
	return append(self, notCaughtUp(st.ObserverStates, time.Now().UnixMilli(), isUp)...)
}

// notCaughtUp goes by the newest state of a node, which has several after a change of its disk.
func notCaughtUp(states []quorum.ReplicaState, nowMs int64, counts func(id int32) bool) (found subjects) {
	lastMs := map[int32]int64{}
	for _, r := range states {
		lastMs[r.NodeID] = max(lastMs[r.NodeID], r.LastCaughtUpTimeMs)
	}
	for _, id := range slices.Sorted(maps.Keys(lastMs)) {
		if nowMs-lastMs[id] > caughtUpMs && counts(id) {
			found = append(found, eventlog.Subject{Node: new(id)})
		}
	}
	return found
}

func (b *brokerRole) withoutBucket() subjects {
	_, fails := b.replicas.BucketFault()
	return b.selfIf(fails)
}

func (b *brokerRole) bypassesBucket() subjects {
	fault, hasFailed := b.replicas.PackFault()
	return b.selfIf(hasFailed && !fault.Resumed)
}

// unreachableBrokers leaves out those that are down.
func (b *brokerRole) unreachableBrokers() subjects {
	peers := slices.DeleteFunc(b.replicas.Unreachable(), func(id int32) bool {
		peer, ok := b.loader.Image().Cluster.Broker(id)
		return !ok || peer.Fenced
	})
	return blameForCut(b.cfg.NodeID, peers, b.replicas.Isolated(), b.node.Status().LeaderID >= 0)
}

// blameForCut names the peers that a node cannot reach, or the node itself if it is isolated. Without a controller to fence
// them the peers may be dead, so an isolated node then blames nobody. It records the lost quorum instead.
func blameForCut(self int32, peers []int32, isolated, hasController bool) (found subjects) {
	switch {
	case !isolated:
		for _, id := range peers {
			found = append(found, eventlog.Subject{Node: new(id), Name: fmt.Sprintf(history.UnreachableFrom, self)})
		}
	case hasController && len(peers) > 0:
		found = subjects{{Node: &self, Name: history.Isolated}}
	}
	return found
}

func (b *brokerRole) unservedReplicas(withLog bool) func() subjects {
	return func() subjects {
		set := partitionSet{}
		for _, u := range b.replicas.Unserved() {
			if u.HasLog == withLog {
				set.add(u.Topic, u.Partition)
			}
		}
		found := set.subjects()
		for i := range found {
			found[i].Node = &b.cfg.NodeID
		}
		return found
	}
}

func (s *base) offlinePartitions() subjects {
	return s.partitionsThat(func(_ types.TopicPartition, p *image.Partition) bool { return p.Leader == recordschema.NoLeader })
}

func (b *brokerRole) leadsUnderReplicated(_ types.TopicPartition, p *image.Partition) bool {
	return p.Leader == b.cfg.NodeID && len(p.ISR) < len(p.Replicas)-len(p.AddingReplicas)
}

func (b *brokerRole) underReplicated() subjects { return b.partitionsThat(b.leadsUnderReplicated) }

// underMinISR counts the refused writes. Those of the last seconds belong to the partitions of the previous check.
func (b *brokerRole) underMinISR() func() subjects {
	var refusedBefore int64
	var before []history.Topic
	return func() subjects {
		now := b.partitionsThat(func(tp types.TopicPartition, p *image.Partition) bool {
			return b.leadsUnderReplicated(tp, p) && b.replicas.UnderMinISR(tp)
		})
		beforeAppend, afterAppend := b.replicas.RefusedWrites()
		s := eventlog.Subject{Topics: before, Count: beforeAppend + afterAppend - refusedBefore}
		refusedBefore, before = refusedBefore+s.Count, nil
		if len(now) > 0 {
			s.Topics, before = now[0].Topics, now[0].Topics
		} else if s.Count == 0 {
			return nil
		}
		return subjects{s}
	}
}

func (b *brokerRole) offlineDisks() (found subjects) {
	offline := b.offlineDirectories()
	for _, path := range slices.Sorted(maps.Keys(offline)) {
		if offline[path] {
			found = append(found, eventlog.Subject{Node: &b.cfg.NodeID, Name: path})
		}
	}
	return found
}

func (s *base) disksThat(match func(*diskwatch.Disk) bool) func() subjects {
	return func() (found subjects) {
		for _, d := range s.fs.Disks() {
			if match(d) {
				found = append(found, eventlog.Subject{Node: &s.cfg.NodeID, Name: s.cfg.AbsolutePath(d.Path), ForMs: d.Health().StuckMs})
			}
		}
		return found
	}
}

func isFilling(d *diskwatch.Disk) bool {
	now := d.Sample()
	return now.FreeBytes < now.TotalBytes/diskFillingShare
}

// certificatesThat reads no file. Like the metric, it sees a renewal once a client has connected.
func (s *base) certificatesThat(urgencies ...exposure.Urgency) func() subjects {
	return func() (found subjects) {
		keys := s.keysByListener()
		for _, name := range slices.Sorted(maps.Keys(keys)) {
			if leaf := keys[name].Leaf(); leaf != nil && slices.Contains(urgencies, certificateOf(leaf).Urgency(time.Now())) {
				found = append(found, eventlog.Subject{Node: &s.cfg.NodeID, Name: name})
			}
		}
		return found
	}
}

func (s *base) memoryRefusals() (refusals int64) {
	for _, p := range s.memory.Usage().Parts {
		refusals += p.Refusals
	}
	return refusals
}

func (b *brokerRole) hangingTransactions() subjects {
	set := partitionSet{}
	for _, h := range b.transactions.Stats().Hanging {
		set.add(h.TP.Topic, h.TP.Partition)
	}
	return set.subjects()
}

func (b *brokerRole) mirrorsThat(match func(mirroring.Report) bool) func() subjects {
	return func() subjects {
		set := partitionSet{}
		for tp, r := range b.mirrors.Reports() {
			if r.State.Copies() && match(r) {
				set.add(tp.Topic, tp.Partition)
			}
		}
		return set.subjects()
	}
}

func (b *brokerRole) laggingMirrors() subjects {
	return b.mirrorsThat(func(r mirroring.Report) bool {
		records, _ := r.Lag()
		return r.State != mirroring.Starting && (r.BehindMs > mirrorLagMs || records > mirrorLagRecords)
	})()
}

func (b *brokerRole) staleMirrorCommits() subjects {
	set := partitionSet{}
	for _, s := range b.mirrorCommitSamples() {
		if s.AgeSeconds >= mirrorCommitsAgeSec {
			set[s.Topic] = nil
		}
	}
	return set.subjects()
}

func (b *brokerRole) tieredThat(match func(telemetry.TieredSample) bool) func() subjects {
	return func() subjects {
		set := partitionSet{}
		for tp, s := range b.tieredSamples() {
			if match(s) {
				set.add(tp.Topic, tp.Partition)
			}
		}
		return set.subjects()
	}
}

func (b *brokerRole) backupsThat(match func(telemetry.BackupSample) bool) func() subjects {
	return func() subjects {
		s, enabled := b.backupSample()
		return clusterIf(enabled && s.Takes && match(s))
	}
}
