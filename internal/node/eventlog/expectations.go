package eventlog

import (
	"context"
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/grouphealth"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// expectationBytes is how much of the topic one round reads.
const expectationBytes = 1 << 20

// expectations follows what "tidemark group expect" writes, so that the history has the limits that the tools have.
type expectations struct {
	topicID types.UUID
	next    int64
	stated  grouphealth.Expectations
}

// followExpectations reads the new statements. The old ones hold while their topic is unavailable.
func (s *Sampler) followExpectations(ctx context.Context) {
	e := &s.expected
	topic, exists := s.Image().Topics.ByName(grouphealth.ExpectationsTopic)
	if !exists || topic.ID != e.topicID {
		*e = expectations{}
		s.Monitor.Expect(nil)
	}
	if !exists || len(topic.Partitions) == 0 || topic.Partitions[0] == nil || topic.Partitions[0].Leader < 0 {
		return
	}
	e.topicID = topic.ID
	records := s.fetchExpectations(ctx, topic.Partitions[0].Leader)
	if len(records) == 0 {
		return
	}
	stated := grouphealth.Expectations{}
	maps.Copy(stated, e.stated)
	for _, r := range records {
		if _, known := stated[string(r.Key)]; known || len(stated) < grouphealth.MaxExpectations {
			stated.Replay(r.Key, r.Value)
		}
	}
	e.stated = stated
	s.Monitor.Expect(stated)
}

func (s *Sampler) fetchExpectations(ctx context.Context, leader int32) []*kgo.Record {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	e := &s.expected
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = e.next, expectationBytes
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxBytes = -1, expectationBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: grouphealth.ExpectationsTopic, TopicID: e.topicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := s.Send(ctx, leader, req)
	if err != nil {
		return nil
	}
	topics := resp.(*kmsg.FetchResponse).Topics
	if len(topics) == 0 || len(topics[0].Partitions) == 0 {
		return nil
	}
	answer := &topics[0].Partitions[0]
	if answer.ErrorCode == int16(kerrors.OffsetOutOfRange) {
		e.next, e.stated = max(0, answer.LogStartOffset), nil
		return nil
	}
	fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: e.next}, answer, kgo.DefaultDecompressor(), nil)
	e.next = max(e.next, next)
	return fetched.Records
}
