package diff

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Unless a request is changed with but, it is about the group g and partition 0 of the topic t.

// but changes a request before it is sent.
func but[R kmsg.Request](build shareRequest, change func(R, *shareSide)) shareRequest {
	return func(s *shareSide) kmsg.Request {
		req := build(s)
		change(req.(R), s)
		return req
	}
}

func inVersion(version int16, build shareRequest) shareRequest {
	return but(build, func(r kmsg.Request, _ *shareSide) { r.SetVersion(version) })
}

// produceJobs appends one batch.
func produceJobs(records int) shareRequest {
	return func(s *shareSide) kmsg.Request {
		b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
		for i := range records {
			b.Append(baseMs, nil, fmt.Append(nil, i))
		}
		batch, err := b.Build()
		if err != nil {
			s.t.Fatal(err)
		}
		return &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
			{Topic: s.topic("t"), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
		}}
	}
}

// heartbeat has the member's last epoch, which is 0 until it has joined.
func heartbeat(member string, topics ...string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		req := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: s.topic("g"), MemberID: member, MemberEpoch: s.members[member]}
		for _, t := range topics {
			req.SubscribedTopicNames = append(req.SubscribedTopicNames, s.topic(t))
		}
		return req
	}
}

func heartbeatWithEpoch(member string, epoch int32) shareRequest {
	return but(heartbeat(member), func(r *kmsg.ShareGroupHeartbeatRequest, _ *shareSide) { r.MemberEpoch = epoch })
}

func (s *side) topics(short []string) (names []string) {
	for _, name := range short {
		names = append(names, s.topic(name))
	}
	return names
}

func describeShares(groups ...string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: s.topics(groups), IncludeAuthorizedOperations: true}
	}
}

func deleteGroup(s *shareSide) kmsg.Request {
	return &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{s.topic("g")}}
}

func commitOffset(s *shareSide) kmsg.Request {
	return &kmsg.OffsetCommitRequest{Version: 9, Group: s.topic("g"), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: s.topic("t"), Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
	}}
}

// describeOffsets asks for some partitions of a topic, or without any for all of the group's.
func describeOffsets(topic string, partitions ...int32) shareRequest {
	return func(s *shareSide) kmsg.Request {
		g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: s.topic("g")}
		if partitions != nil {
			g.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: s.topic(topic), Partitions: partitions}}
		}
		return &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
	}
}

func alterOffset(topic string, partition int32, start int64) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.AlterShareGroupOffsetsRequest{GroupID: s.topic("g"), Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: s.topic(topic), Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: start}}},
		}}
	}
}

func deleteOffsets(topics ...string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: s.topic("g")}
		for _, name := range s.topics(topics) {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
		}
		return req
	}
}

// answers is what a member says about a range: one answer for all of it, or one for each offset.
type answers = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func say(first, last int64, each ...int8) answers {
	return answers{FirstOffset: first, LastOffset: last, AcknowledgeTypes: each}
}

// shareFetch has the next epoch of the member's session, or opens one.
func shareFetch(member string, acks ...answers) shareRequest {
	return func(s *shareSide) kmsg.Request {
		var p kmsg.ShareFetchRequestTopicPartition
		for _, a := range acks {
			p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(a))
		}
		return &kmsg.ShareFetchRequest{
			Version: 2, GroupID: new(s.topic("g")), MemberID: &member, ShareSessionEpoch: s.sessions[member],
			MaxWaitMillis: 20, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.id("t"), Partitions: []kmsg.ShareFetchRequestTopicPartition{p}}},
		}
	}
}

// fetchAtMost limits the records, exactly or to the end of a batch.
func fetchAtMost(member string, records int32, exactly bool) shareRequest {
	return but(shareFetch(member), func(r *kmsg.ShareFetchRequest, _ *shareSide) {
		if r.MaxRecords, r.BatchSize = records, records; exactly {
			r.ShareAcquireMode = 1
		}
	})
}

func acknowledge(member string, acks ...answers) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.ShareAcknowledgeRequest{
			Version: 2, GroupID: new(s.topic("g")), MemberID: &member, ShareSessionEpoch: s.sessions[member],
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.id("t"), Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}}}},
		}
	}
}

func findState(s *shareSide) kmsg.Request {
	key := types.QueueKey{Group: s.topic("g"), TopicID: s.id("t")}
	return &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2, CoordinatorKeys: []string{key.String()}}
}

// stateOf names a partition in the requests to the share coordinator.
type stateOf struct {
	topic     string
	partition int32
}

func (k stateOf) initialize(stateEpoch int32, start int64) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.InitializeShareGroupStateRequest{GroupID: s.topic("g"), Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID: s.id(k.topic), Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: k.partition, StateEpoch: stateEpoch, StartOffset: start}},
		}}}
	}
}

func (k stateOf) read(leaderEpoch int32) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.ReadShareGroupStateRequest{GroupID: s.topic("g"), Topics: []kmsg.ReadShareGroupStateRequestTopic{{
			TopicID: s.id(k.topic), Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{Partition: k.partition, LeaderEpoch: leaderEpoch}},
		}}}
	}
}

type stateBatch = kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch

func (k stateOf) write(stateEpoch, leaderEpoch int32, start int64, finished int32, batches ...stateBatch) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.WriteShareGroupStateRequest{Version: 1, GroupID: s.topic("g"), Topics: []kmsg.WriteShareGroupStateRequestTopic{{
			TopicID: s.id(k.topic), Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{
				Partition: k.partition, StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch, StartOffset: start, DeliveryCompleteCount: finished, StateBatches: batches,
			}},
		}}}
	}
}

func (k stateOf) summary(s *shareSide) kmsg.Request {
	return &kmsg.ReadShareGroupStateSummaryRequest{Version: 1, GroupID: s.topic("g"), Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
		TopicID: s.id(k.topic), Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: k.partition, LeaderEpoch: -1}},
	}}}
}

func (k stateOf) remove(s *shareSide) kmsg.Request {
	return &kmsg.DeleteShareGroupStateRequest{GroupID: s.topic("g"), Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
		TopicID: s.id(k.topic), Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{Partition: k.partition}},
	}}}
}
