package sim

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	heartbeatMs = 500
	retryMs     = 100
)

// broker is the model of what lifecycle and replica.Manager do.
type broker struct {
	*process
	incarnation types.UUID
	epoch       int64 // -1 until it is registered
	image       *image.Image
	replicas    [topicCount]*replica
	stopping    bool
	paces       partition.Paces
}

func startBroker(p *process) *broker {
	n := p.node
	b := &broker{process: p, incarnation: n.newID(), epoch: -1, image: image.Empty()}
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version, req.ClusterID, req.BrokerID, req.IncarnationID = 4, clusterID, n.id, b.incarnation
	req.LogDirs = [][16]byte{n.dir}
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Port: uint16(n.id)}}
	req.PreviousBrokerEpoch, n.cleanEpoch = n.cleanEpoch, -1
	features := controller.SupportedFeatures()
	for _, name := range slices.Sorted(maps.Keys(features)) {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{
			Name: name, MinSupportedVersion: features[name].Min, MaxSupportedVersion: features[name].Max,
		})
	}
	b.register(*req, !n.damaged)
	return b
}

// register asks until the broker is registered. Each attempt has tags of its own, because an earlier one may still be on
// its way. A server reads the metadata before it is registered, so an attempt knows what is committed.
func (b *broker) register(attempt kmsg.BrokerRegistrationRequest, intact bool) {
	req := &attempt
	req.UnknownTags = kmsg.Tags{}
	controller.MetadataOffsetTag.Set(&req.UnknownTags, b.w.quorum.image.Offset)
	if intact {
		apis.FlagLogsIntact.Set(&req.UnknownTags)
	}
	ask(b.process, func(c *controller.Core) controller.Result[*kmsg.BrokerRegistrationResponse] {
		return c.RegisterBroker(controller.RegisterBrokerInput{NowMs: b.w.nowMs, Req: req, NextOffset: b.w.quorum.nextOffset})
	}, func(resp *kmsg.BrokerRegistrationResponse) {
		if resp == nil || resp.ErrorCode != 0 {
			b.after(retryMs, func() { b.register(attempt, intact) })
			return
		}
		b.w.note("n%d is registered with epoch %d", int64(b.node.id), resp.BrokerEpoch)
		b.epoch, b.node.damaged = resp.BrokerEpoch, false
		b.heartbeat()
	})
}

func (b *broker) heartbeat() {
	q := b.w.quorum
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch = b.node.id, b.epoch
	req.CurrentMetadataOffset, req.WantShutdown = b.image.Offset, b.stopping
	ask(b.process, func(c *controller.Core) controller.Result[*kmsg.BrokerHeartbeatResponse] {
		if req.CurrentMetadataOffset < q.image.Offset {
			q.publish(b.node)
		}
		return c.BrokerHeartbeat(controller.BrokerHeartbeatInput{NowMs: b.w.nowMs, Req: req, NextOffset: q.nextOffset})
	}, func(resp *kmsg.BrokerHeartbeatResponse) {
		switch {
		case resp != nil && resp.ErrorCode != 0:
			// The late registration of a dead process has replaced this one's.
			b.node.kill()
			b.node.start()
		case resp != nil && resp.ShouldShutdown:
			b.stop()
		default:
			b.assignDirs()
			b.after(heartbeatMs, b.heartbeat)
		}
	})
}

// stop ends a controlled shutdown, and plans the next start.
func (b *broker) stop() {
	n := b.node
	n.eachLog(func(l *diskLog) { l.fsync(l.end()) })
	n.cleanEpoch = b.epoch
	n.kill()
	b.w.after(b.w.drawDurationMs(), n.start)
}

// assignDirs tells the controller about replicas that are on a new disk (KIP-858), and about the
// logs of those that wait to be elected.
func (b *broker) assignDirs() {
	for _, r := range b.replicas {
		if r == nil {
			continue
		}
		var p kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition
		if reg := r.registration; reg.Leader == partition.NoLeader && slices.Contains(reg.Restarted, b.node.id) {
			apis.ReplicaLeaderEpoch.Set(&p.UnknownTags, int64(reg.LeaderEpoch))
			apis.ReplicaLogEnd.Set(&p.UnknownTags, r.log.end())
			if last := r.log.at(r.log.end() - 1); last != nil {
				apis.ReplicaLastEpoch.Set(&p.UnknownTags, int64(last.epoch))
			}
		} else if dir, _ := reg.Directory(b.node.id); dir == b.node.dir {
			continue
		}
		req := kmsg.NewPtrAssignReplicasToDirsRequest()
		req.BrokerID, req.BrokerEpoch = b.node.id, b.epoch
		req.Directories = []kmsg.AssignReplicasToDirsRequestDirectory{{ID: b.node.dir, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{
			{TopicID: r.topic.id, Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{p}},
		}}}
		ask(b.process, func(c *controller.Core) controller.Result[*kmsg.AssignReplicasToDirsResponse] {
			return c.AssignReplicasToDirs(req)
		}, func(*kmsg.AssignReplicasToDirsResponse) {})
	}
}

// apply acts on an image. Like a server, it ignores those from before its registration, in
// which its last incarnation may still lead.
func (b *broker) apply(im *image.Image) {
	self, ok := im.Cluster.Broker(b.node.id)
	if !ok || self.Epoch != b.epoch || im.Offset <= b.image.Offset {
		return
	}
	b.image = im
	for i, t := range b.w.topics {
		part, ok := im.Topics.Partition(t.id, 0)
		if !ok || !part.HasReplica(b.node.id) {
			if r := b.replicas[i]; r != nil {
				r.settle(r.core.Resign())
			}
			b.replicas[i], b.node.logs[i] = nil, nil
			t.checkElectable()
			continue
		}
		if b.replicas[i] == nil {
			b.replicas[i] = newReplica(b, t)
		}
		b.replicas[i].apply(part)
	}
}

func (b *broker) describe(id int32) partition.Broker {
	reg, ok := b.image.Cluster.Broker(id)
	if !ok {
		return partition.Broker{}
	}
	return partition.Broker{Known: true, Epoch: reg.Epoch, Fenced: reg.Fenced, ShuttingDown: reg.InControlledShutdown}
}
