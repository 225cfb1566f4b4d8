package permissions

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// shared returns the name of a share group.
func (s things) shared() string { return s.group + "-shared" }

// joinShared gives the share group of it a member, which has the topic.
func (s *scene) joinShared(it things) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: it.shared(), MemberID: "member", SubscribedTopicNames: []string{it.topic}}
	testkit.Await(s.T, "the partitions of a share group", func(ctx context.Context) error {
		resp, err := req.RequestWith(ctx, s.Root())
		if err == nil && (resp.Assignment == nil || len(resp.Assignment.TopicPartitions) == 0) {
			return errors.New("none are assigned")
		}
		return err
	})
}

func shareRequests() []request {
	read, describe := onG(acl.Read), onG(acl.Describe)
	topics := func(all []things) []string { return each(all, func(it things) string { return it.topic }) }
	return []request{
		{needs: needs(read, onT(acl.Describe)), build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{GroupID: all[0].shared(), MemberID: "stranger", MemberEpoch: 9, SubscribedTopicNames: topics(all)}
		}},
		{needs: needs(describe, onT(acl.Describe)), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.ShareGroupDescribeRequest{GroupIDs: each(all, things.shared), IncludeAuthorizedOperations: true}
		}},
		{needs: needs(read, onT(acl.Read)), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.ShareFetchRequest{GroupID: new(all[0].shared()), MemberID: new("member"), MaxRecords: 1, Topics: each(all, func(it things) kmsg.ShareFetchRequestTopic {
				return kmsg.ShareFetchRequestTopic{TopicID: it.id, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}
			})}
		}},
		{needs: needs(read), build: one(func(it things) kmsg.Request {
			return &kmsg.ShareAcknowledgeRequest{GroupID: new(it.shared()), MemberID: new("stranger"), ShareSessionEpoch: 9}
		})},
		{needs: needs(describe, onT(acl.Describe)), build: one(func(it things) kmsg.Request {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
				GroupID: it.shared(), Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: it.topic, Partitions: []int32{0}}},
			}}}
		})},
		{needs: needs(describe, onT(acl.Describe)), shows: listed("t-here"), variant: "of all", build: one(func(it things) kmsg.Request {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: it.shared()}}}
		})},
		{needs: needs(read, onT(acl.Read)), build: one(func(it things) kmsg.Request {
			return &kmsg.AlterShareGroupOffsetsRequest{GroupID: it.group + "-idle", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
				Topic: it.topic, Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1),
			}}}
		})},
		{needs: needs(onG(acl.Delete), onT(acl.Read)), build: one(func(it things) kmsg.Request {
			return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: it.group + "-idle", Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: it.topic}}}
		})},
	}
}

func shareStateRequests() []request {
	node, id := needs(onC(acl.ClusterAction)), types.UUID{0: 9, 15: 9}
	return []request{
		{needs: node, versions: since(6), variant: "of a queue", build: findCoordinator(2, func(things) string { return types.QueueKey{Group: "g", TopicID: id}.String() })},
		{needs: node, build: fixed(&kmsg.InitializeShareGroupStateRequest{GroupID: "g", Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID: id, Partitions: make([]kmsg.InitializeShareGroupStateRequestTopicPartition, 1),
		}}})},
		{needs: node, build: fixed(&kmsg.ReadShareGroupStateRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateRequestTopic{{
			TopicID: id, Partitions: make([]kmsg.ReadShareGroupStateRequestTopicPartition, 1),
		}}})},
		{needs: node, build: fixed(&kmsg.WriteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.WriteShareGroupStateRequestTopic{{
			TopicID: id, Partitions: make([]kmsg.WriteShareGroupStateRequestTopicPartition, 1),
		}}})},
		{needs: node, build: fixed(&kmsg.DeleteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
			TopicID: id, Partitions: make([]kmsg.DeleteShareGroupStateRequestTopicPartition, 1),
		}}})},
		{needs: node, build: fixed(&kmsg.ReadShareGroupStateSummaryRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
			TopicID: id, Partitions: make([]kmsg.ReadShareGroupStateSummaryRequestTopicPartition, 1),
		}}})},
	}
}
