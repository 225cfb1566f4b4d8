package diff

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// compareFixed plays sequences whose requests depend on each other too much for chance to find them.
func (b *both) compareFixed(t *testing.T) {
	g := newGen(1)
	for _, seq := range [][]step{g.apiVersions(), g.unregisterControllers(), g.commitsInTransactions(), g.epochsOfAConsumerGroup()} {
		for _, d := range b.play(seq, nil) {
			t.Error(b.shrink(seq, d))
		}
	}
}

// apiVersions asks in each version, and as a client that means this node, another one, or names only a half (KIP-1242).
func (g *gen) apiVersions() (steps []step) {
	ask := func(version int16, cluster string, node int32) {
		steps = append(steps, g.step(kmsg.ApiVersions, version, func(s *side) kmsg.Request {
			req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "diff", ClientSoftwareVersion: "1", NodeID: node}
			if cluster == "own" {
				req.ClusterID = s.do(&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}}).(*kmsg.MetadataResponse).ClusterID
			} else if cluster != "" {
				req.ClusterID = &cluster
			}
			return req
		}))
	}
	for version := range int16(5) {
		ask(version, "", -1)
	}
	for _, cluster := range []string{"", "own", "another"} {
		for _, node := range []int32{-1, 1, 2, -2} {
			ask(5, cluster, node)
		}
	}
	return steps
}

func (g *gen) unregisterControllers() (steps []step) {
	for _, id := range []int32{1, 2, -1} {
		steps = append(steps, g.step(kmsg.UnregisterController, 0, func(*side) kmsg.Request {
			return &kmsg.UnregisterControllerRequest{ControllerID: id}
		}))
	}
	return steps
}

// commitsInTransactions compares the errors of TxnOffsetCommit before and from version 6 on (KIP-1319).
func (g *gen) commitsInTransactions() []step {
	steps := []step{g.firstTopics(), g.consumerHeartbeat("m", 0, nil)}
	for _, version := range []int16{5, 6} {
		for _, c := range []struct {
			group, member, topic string
			epoch, partition     int32
		}{
			{"simple", "", "a", -1, 0}, {"simple", "", "never", -1, 0}, {"simple", "", "a", -1, 99}, {"simple", "m", "a", 3, 0},
			{"unknown", "m", "a", 3, 0}, {"modern", "m", "a", 99, 0}, {"modern", "m", "a", 0, 0}, {"modern", "stranger", "a", 1, 0},
		} {
			steps = append(steps, g.step(kmsg.TxnOffsetCommit, version, func(s *side) kmsg.Request {
				req := s.inTransaction()
				req.Group, req.MemberID, req.Generation = s.topic(c.group), c.member, c.epoch
				req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
					Topic: s.topic(c.topic), TopicID: s.id(c.topic), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: c.partition, Offset: 5, LeaderEpoch: -1}},
				}}
				return req
			}))
		}
	}
	for _, group := range []string{"modern", "unknown", "="} {
		steps = append(steps, g.step(kmsg.DeleteGroups, 3, func(s *side) kmsg.Request {
			return &kmsg.DeleteGroupsRequest{Groups: []string{s.topic(group)}}
		}))
	}
	return steps
}

// inTransaction returns a request of a transactional producer that has just started.
func (s *side) inTransaction() *kmsg.TxnOffsetCommitRequest {
	req := &kmsg.TxnOffsetCommitRequest{TransactionalID: s.topic("txn")}
	testkit.Await(s.t, "a transactional producer on "+s.name, func(context.Context) error {
		s.do(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: req.TransactionalID, CoordinatorType: 1})
		resp := s.do(&kmsg.InitProducerIDRequest{
			Version: 5, TransactionalID: &req.TransactionalID, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1,
		}).(*kmsg.InitProducerIDResponse)
		req.ProducerID, req.ProducerEpoch = resp.ProducerID, resp.ProducerEpoch
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return req
}

// epochsOfAConsumerGroup lets the only member change the assignor (KAFKA-20434), and leave (KAFKA-20442).
func (g *gen) epochsOfAConsumerGroup() []step {
	describe := g.step(kmsg.ConsumerGroupDescribe, 1, func(s *side) kmsg.Request {
		return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.topic("modern")}}
	})
	return []step{
		g.consumerHeartbeat("m", 0, nil), g.consumerHeartbeat("m", 0, new("uniform")), g.consumerHeartbeat("m", -1, nil), describe,
		g.consumerHeartbeat("m", 0, nil), g.consumerHeartbeat("m", 0, new("range")), g.consumerHeartbeat("m", -1, nil), describe,
	}
}

// consumerHeartbeat joins with epoch 0, and leaves with -1. The member's topic does not exist, so it gets nothing.
func (g *gen) consumerHeartbeat(member string, epoch int32, assignor *string) step {
	return g.step(kmsg.ConsumerGroupHeartbeat, 1, func(s *side) kmsg.Request {
		return &kmsg.ConsumerGroupHeartbeatRequest{
			Group: s.topic("modern"), MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 60_000, ServerAssignor: assignor,
			SubscribedTopicNames: []string{s.topic("never")}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
	})
}
