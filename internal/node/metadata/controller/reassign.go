package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// AlterPartitionReassignments starts, redirects or cancels moves of partitions to other
// brokers (KIP-455, KIP-860).
//
// During a move the partition has both its old and its new replicas. The new ones fetch
// like any follower. The change that lets the last of them into the ISR also removes the
// old ones (completeReassignment).
func (c *Core) AlterPartitionReassignments(req *kmsg.AlterPartitionAssignmentsRequest) Result[*kmsg.AlterPartitionAssignmentsResponse] {
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.Version, resp.AllowReplicationFactorChange = req.Version, req.AllowReplicationFactorChange
	p := c.newPlan()
	var messages messageLimit
	for _, rt := range req.Topics {
		topic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		topic.Topic = rt.Topic
		for _, rp := range rt.Partitions {
			err := c.reassign(p, rt.Topic, rp.Partition, rp.Replicas, req.AllowReplicationFactorChange)
			out := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			out.Partition, out.ErrorCode, out.ErrorMessage = rp.Partition, errCode(err), messagePtr(messages.apply(err))
			topic.Partitions = append(topic.Partitions, out)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return Result[*kmsg.AlterPartitionAssignmentsResponse]{Records: p.records, Response: resp, Atomic: true}
}

// reassign plans the move of one partition to target. A nil target cancels its move.
func (c *Core) reassign(p *plan, name string, id int32, target []int32, mayChangeFactor bool) *kerrors.Error {
	topic, ok := c.now().Topics.ByName(name)
	if !ok {
		return kerrors.New(kerrors.UnknownTopicOrPartition, "Unable to find a topic named %.249s.", name)
	}
	k := types.PartitionKey{TopicID: topic.ID, Partition: id}
	if _, ok := p.partition(k); !ok {
		return kerrors.New(kerrors.UnknownTopicOrPartition, "Unable to find partition %s:%d.", name, id)
	}
	if len(p.records) >= maxRecordsPerUserOp {
		return kerrors.New(kerrors.PolicyViolation, errExcessivelyLargeBatch)
	}
	b := p.change(k, p.catchUp(k), name)
	var err *kerrors.Error
	if target == nil {
		err = c.cancelMove(b, name)
	} else {
		err = c.startMove(b, target, mayChangeFactor)
	}
	if err == nil {
		c.replacements.yield(k, b.part)
		p.commit(b)
	}
	return err
}

// startMove also redirects a move that is under way. Every replica that the partition did
// not have before the first move counts as being added, even if the new target drops it
// again. So a cancellation always returns to the original replicas.
func (c *Core) startMove(b *change, target []int32, mayChangeFactor bool) *kerrors.Error {
	if err := c.checkAssignment(target, -1); err != nil {
		return err
	}
	if factor := replicationFactor(b.part); !mayChangeFactor && factor != len(target) {
		return kerrors.New(kerrors.InvalidReplicationFactor, "The replication factor is changed from %d to %d", factor, len(target))
	}
	b.moveTo(target)
	return nil
}

func (b *change) moveTo(target []int32) {
	original := withoutAll(b.replicas, b.adding)
	b.removing = withoutAll(b.replicas, target)
	slices.Sort(b.removing)
	b.replicas = slices.Concat(target, b.removing)
	b.adding = withoutAll(b.replicas, original)
	slices.Sort(b.adding)
}

// cancelMove removes the replicas that were being added. If no other is in sync, that may
// lose records, so the topic must allow unclean elections.
func (c *Core) cancelMove(b *change, topic string) *kerrors.Error {
	if !b.part.Reassigning() {
		return kerrors.New(kerrors.NoReassignmentInProgress, "No partition reassignment is in progress.")
	}
	b.isr, b.replicas = withoutAll(b.isr, b.adding), withoutAll(b.replicas, b.adding)
	b.adding, b.removing = nil, nil
	if len(b.isr) > 0 {
		return nil
	}
	if !c.newPlan().rules(topic).unclean || !slices.ContainsFunc(b.replicas, b.acceptable) {
		return kerrors.New(kerrors.InvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d "+
			"because it would require an unclean leader election.", topic, b.key.Partition)
	}
	b.election = electUnclean
	return nil
}

// replicationFactor returns the number of replicas that a partition has once its move, if
// any, has ended.
func replicationFactor(part *image.Partition) int {
	return len(part.Replicas) - len(part.RemovingReplicas)
}

// ListPartitionReassignments lists the partitions being reassigned (KIP-455). Without a
// topic list, it returns all of them.
func (c *Core) ListPartitionReassignments(req *kmsg.ListPartitionReassignmentsRequest) Result[*kmsg.ListPartitionReassignmentsResponse] {
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	resp.Version = req.Version
	if req.Topics == nil {
		for k := range keys(c.index.reassigning) {
			if t, ok := c.now().Topics.ByID(k.TopicID); ok {
				addReassignment(resp, t, k.Partition)
			}
		}
	}
	for _, rt := range req.Topics {
		if t, ok := c.now().Topics.ByName(rt.Topic); ok {
			for _, id := range rt.Partitions {
				addReassignment(resp, t, id)
			}
		}
	}
	return Result[*kmsg.ListPartitionReassignmentsResponse]{Response: resp}
}

func addReassignment(resp *kmsg.ListPartitionReassignmentsResponse, t *image.Topic, id int32) {
	if id < 0 || int(id) >= len(t.Partitions) || !t.Partitions[id].Reassigning() {
		return
	}
	part := t.Partitions[id]
	out := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	out.Partition = id
	out.Replicas = slices.Clone(part.Replicas)
	out.AddingReplicas = slices.Clone(part.AddingReplicas)
	out.RemovingReplicas = slices.Clone(part.RemovingReplicas)
	if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != t.Name {
		topic := kmsg.NewListPartitionReassignmentsResponseTopic()
		topic.Topic = t.Name
		resp.Topics = append(resp.Topics, topic)
	}
	last := &resp.Topics[len(resp.Topics)-1]
	last.Partitions = append(last.Partitions, out)
}
