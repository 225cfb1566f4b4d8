package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Reassign moves each partition of a topic to its replicas. Nil cancels a move that is under
// way (KIP-455).
func (r *Reader) Reassign(ctx context.Context, topic string, assignment [][]int32) error {
	targets := map[TopicPartition][]int32{}
	for partition, replicas := range assignment {
		targets[TopicPartition{topic, int32(partition)}] = replicas
	}
	return r.Move(ctx, targets)
}

// maxMovesAtOnce bounds the partitions of one request. A controller takes 10,000 changes at most.
const maxMovesAtOnce = 1000

// Move is Reassign for any partitions. If the cluster refuses one, others may move all the same.
func (r *Reader) Move(ctx context.Context, targets map[TopicPartition][]int32) error {
	for some := range slices.Chunk(slices.Collect(maps.Keys(targets)), maxMovesAtOnce) {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		for topic, numbers := range byTopic(some) {
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = topic
			for _, number := range slices.Sorted(slices.Values(numbers)) {
				p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
				p.Partition, p.Replicas = number, targets[TopicPartition{topic, number}]
				t.Partitions = append(t.Partitions, p)
			}
			req.Topics = append(req.Topics, t)
		}
		if err := r.reassign(ctx, req); err != nil {
			return err
		}
	}
	return nil
}

// Cancel ends the moves of partitions, which go back to their old replicas. One that does not move is no error.
func (r *Reader) Cancel(ctx context.Context, partitions []TopicPartition) error {
	targets := map[TopicPartition][]int32{}
	for _, at := range partitions {
		targets[at] = nil
	}
	return r.Move(ctx, targets)
}

func (r *Reader) reassign(ctx context.Context, req *kmsg.AlterPartitionAssignmentsRequest) error {
	topic := req.Topics[0].Topic
	resp, err := req.RequestWith(ctx, once{r})
	if err == nil && resp.ErrorCode == kerr.NotController.Code { // brokers with ZooKeeper pass nothing on
		resp, err = req.RequestWith(ctx, r.cl)
	}
	if err != nil {
		return Failed(err, "move the replicas of %s", topic)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && p.ErrorCode != kerr.NoReassignmentInProgress.Code {
				return Refused(p.ErrorCode, p.ErrorMessage, "move the replicas of %s/%d", t.Topic, p.Partition)
			}
		}
	}
	return Refused(resp.ErrorCode, resp.ErrorMessage, "move the replicas of %s", topic)
}

// Election is a way to choose a leader.
type Election int8

// The elections, with their numbers in the protocol.
const (
	// Preferred makes the first replica the leader if it is in sync.
	Preferred Election = 0
	// Unclean makes any live replica the leader of a partition that has none. Records may be lost.
	Unclean Election = 1
)

// Elect elects leaders for some partitions. One that needs no election is no error.
func (r *Reader) Elect(ctx context.Context, how Election, partitions []TopicPartition) error {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType = int8(how)
	return r.elect(ctx, req, partitions)
}

func (r *Reader) elect(ctx context.Context, req *kmsg.ElectLeadersRequest, partitions []TopicPartition) error {
	if len(partitions) == 0 { // the request would mean all partitions
		return nil
	}
	for topic, numbers := range byTopic(partitions) {
		t := kmsg.NewElectLeadersRequestTopic()
		t.Topic, t.Partitions = topic, numbers
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, once{r})
	if err == nil && resp.ErrorCode == kerr.NotController.Code {
		resp, err = req.RequestWith(ctx, r.cl)
	}
	if err != nil {
		return Failed(err, "elect leaders")
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 && p.ErrorCode != kerr.ElectionNotNeeded.Code {
				return Refused(p.ErrorCode, p.ErrorMessage, "elect a leader for %s", TopicPartition{t.Topic, p.Partition})
			}
		}
	}
	return Refused(resp.ErrorCode, nil, "elect leaders")
}
