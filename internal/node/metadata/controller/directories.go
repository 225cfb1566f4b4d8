package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// AssignReplicasToDirs records the directory of each replica on a broker (KIP-858). A
// replica in an offline directory leaves the ISR. A partition without a leader may get one: its
// replica is on a new disk, or has reported the end of its log (see pickRestarted).
func (c *Core) AssignReplicasToDirs(req *kmsg.AssignReplicasToDirsRequest) Result[*kmsg.AssignReplicasToDirsResponse] {
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	resp.Version = req.Version
	if err := c.checkBrokerEpoch(req.BrokerID, req.BrokerEpoch); err != nil {
		resp.ErrorCode = errCode(err)
		return Result[*kmsg.AssignReplicasToDirsResponse]{Response: resp, Refused: err.Message}
	}
	broker, _ := c.now().Cluster.Broker(req.BrokerID)
	p := c.newPlan()
	lost, leaderless := newKeySet(), newKeySet()
	for _, rd := range req.Directories {
		dir := kmsg.NewAssignReplicasToDirsResponseDirectory()
		dir.ID = rd.ID
		for _, rt := range rd.Topics {
			topic := kmsg.NewAssignReplicasToDirsResponseDirectoryTopic()
			topic.TopicID = rt.TopicID
			for _, rp := range rt.Partitions {
				out := kmsg.NewAssignReplicasToDirsResponseDirectoryTopicPartition()
				out.Partition = rp.Partition
				k := types.PartitionKey{TopicID: rt.TopicID, Partition: rp.Partition}
				code := c.assignDir(p, broker, k, rd.ID)
				out.ErrorCode = int16(code)
				if code == kerrors.None && !broker.HasOnlineDir(rd.ID) {
					lost.Set(k)
				} else if part, _ := p.partition(k); code == kerrors.None && part.Leader == recordschema.NoLeader {
					c.noteLogEnd(broker.ID, k, part, &rp.UnknownTags)
					leaderless.Set(k)
				}
				topic.Partitions = append(topic.Partitions, out)
			}
			dir.Topics = append(dir.Topics, topic)
		}
		resp.Directories = append(resp.Directories, dir)
	}
	p.updateLeaders(leaderUpdate{remove: req.BrokerID, add: recordschema.NoLeader, unclean: recordschema.NoLeader}, lost)
	p.updateLeaders(leaderUpdate{remove: recordschema.NoLeader, add: recordschema.NoLeader, unclean: recordschema.NoLeader}, leaderless)
	return Result[*kmsg.AssignReplicasToDirsResponse]{Records: p.records, Response: resp}
}

func (c *Core) assignDir(p *plan, broker *image.Broker, k types.PartitionKey, dir types.UUID) kerrors.Code {
	topic, ok := c.now().Topics.ByID(k.TopicID)
	if !ok {
		return kerrors.UnknownTopicID
	}
	part := p.catchUp(k)
	if part == nil {
		return kerrors.UnknownTopicOrPartition
	}
	if !part.HasReplica(broker.ID) {
		return kerrors.NotLeaderOrFollower
	}
	b := p.change(k, part, topic.Name)
	b.dirs = map[int32]types.UUID{broker.ID: dir}
	if old, _ := part.Directory(broker.ID); old != dir && !broker.HasOnlineDir(old) && len(part.Replicas) > 1 {
		// The old directory is gone, so this copy began empty, however the broker stopped.
		// If it were elected, the other replicas would truncate everything.
		if !b.elr && part.Leader == recordschema.NoLeader && part.InISR(broker.ID) {
			// Without ELR it cannot leave the ISR, so only the old directory keeps it from being
			// elected. The broker reports again after the unclean election of another replica.
			return kerrors.None
		}
		b.uncleanShutdown = []int32{broker.ID}
		b.forgetLastLeader = slices.Contains(part.LastKnownELR, broker.ID)
	}
	p.commit(b)
	return kerrors.None
}
