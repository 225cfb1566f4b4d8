package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// A partition that is named twice is refused once. The others are looked up in the version
// of the request.
func TestListOffsetsNamesAPartitionTwice(t *testing.T) {
	b := testBroker(t)
	req := &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "gone", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 0}, {Partition: 1, Timestamp: replica.TimestampMax}}},
		{Topic: "gone", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: 0}}},
	}}
	wantCodes(t, b.listOffsets(t.Context(), inVersion(6), req).Topics[0].Partitions, kerrors.InvalidRequest, kerrors.UnsupportedVersion)
	wantCodes(t, b.listOffsets(t.Context(), inVersion(7), req).Topics[0].Partitions, kerrors.InvalidRequest, kerrors.UnknownTopicOrPartition)
}

func TestDeleteRecordsAnswersAPartitionOnce(t *testing.T) {
	topic := kmsg.DeleteRecordsRequestTopic{Topic: "gone", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: 0}}}
	req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{topic, topic}}
	resp := testkit.Do(dial(t, testBroker(t)), req, kmsg.NewPtrDeleteRecordsResponse())
	wantCodes(t, resp.Topics[0].Partitions, kerrors.UnknownTopicOrPartition)
}
