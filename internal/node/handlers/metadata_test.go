package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

func TestMetadataSelectsTopics(t *testing.T) {
	type topics = []kmsg.MetadataRequestTopic
	b := testBroker(t)
	ask := func(v int16, named topics) []kmsg.MetadataResponseTopic {
		return b.metadata(t.Context(), inVersion(v), &kmsg.MetadataRequest{Topics: named}).Topics
	}
	wantCodes(t, ask(0, topics{}), kerrors.None) // only in v0 does an empty list mean all
	wantCodes(t, ask(1, topics{}))
	wantCodes(t, ask(1, nil), kerrors.None)
	wantCodes(t, ask(11, topics{{Topic: new("t")}, {TopicID: knownID}}), kerrors.InvalidRequest, kerrors.InvalidRequest)
	wantCodes(t, ask(12, topics{{Topic: new("t")}, {TopicID: knownID}}), kerrors.None)
	wantCodes(t, ask(12, topics{{Topic: new("t"), TopicID: unknownID}, {TopicID: unknownID}}), kerrors.UnknownTopicID)
	wantCodes(t, ask(12, topics{{Topic: new("gone")}, {Topic: new("gone")}}), kerrors.UnknownTopicOrPartition)
	wantCodes(t, ask(12, topics{{Topic: new("a b")}}), kerrors.InvalidTopicException)
	wantCodes(t, ask(12, topics{{}}), kerrors.InvalidRequest)
}

func TestMetadataOfUnreachableBrokers(t *testing.T) {
	b := testBroker(t)
	ask := func(v int16) []kmsg.MetadataResponseTopicPartition {
		return b.metadata(t.Context(), inVersion(v), &kmsg.MetadataRequest{}).Topics[0].Partitions
	}
	wantCodes(t, ask(0), kerrors.ReplicaNotAvailable, kerrors.LeaderNotAvailable, kerrors.LeaderNotAvailable)
	wantCodes(t, ask(5), kerrors.None, kerrors.LeaderNotAvailable, kerrors.LeaderNotAvailable)
	wantCodes(t, ask(6), kerrors.None, kerrors.LeaderNotAvailable, kerrors.ListenerNotFound)
}

func TestDescribeTopicPartitionsInPages(t *testing.T) {
	b := testBroker(t)
	b.d.Config.Requests.MaxPartitionSizeLimit = 2
	req := &kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "u"}, {Topic: "t"}, {Topic: "t"}}}
	for limit, want := range map[int32]int{0: 1, 1: 1, 100: 2} {
		req.ResponsePartitionLimit = limit
		resp := b.describeTopicPartitions(t.Context(), inVersion(0), req)
		if c := resp.NextCursor; len(resp.Topics[0].Partitions) != want || c == nil || c.Topic != "t" || int(c.Partition) != want {
			t.Errorf("limit %d: %+v, then %+v; want %d partitions", limit, resp.Topics, c, want)
		}
	}
	req.ResponsePartitionLimit, req.Cursor = 100, &kmsg.DescribeTopicPartitionsRequestCursor{Topic: "t", Partition: 2}
	wantCodes(t, b.describeTopicPartitions(t.Context(), inVersion(0), req).Topics, kerrors.None, kerrors.UnknownTopicOrPartition)
	req.Topics = req.Topics[:1] // without the cursor's topic
	wantCodes(t, b.describeTopicPartitions(t.Context(), inVersion(0), req).Topics, kerrors.InvalidRequest)
}
