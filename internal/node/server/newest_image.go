package server

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// newestImage waits until this node has applied all metadata that was committed before the call, and returns that
// image. It costs a round trip to the active controller, and waits while there is none. It is for a decision that
// is stored for good, which must not rest on an image that lacks a change that a client was told is done.
func (s *base) newestImage(ctx context.Context) (*image.Image, error) {
	highWatermark, err := s.metadataHighWatermark(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask the controller for the end of the metadata log: %w", err)
	}
	return s.loader.AwaitApplied(ctx, highWatermark-1)
}

// metadataHighWatermark fetches from beyond the end of the metadata log, which returns no records. DescribeQuorum
// would tell the same, but needs a permission that a broker need not have.
func (s *base) metadataHighWatermark(ctx context.Context) (int64, error) {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.FetchOffset = math.MaxInt64
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.FetchRequestTopic{{
		Topic: types.ClusterMetadataTopic, TopicID: types.MetadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{partition},
	}}
	answer, err := s.channel.Send(ctx, req)
	if err != nil {
		return 0, err
	}
	resp := answer.(*kmsg.FetchResponse)
	if resp.ErrorCode != 0 {
		return 0, kerrors.Code(resp.ErrorCode)
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("the answer lacks the partition")
	}
	found := resp.Topics[0].Partitions[0]
	if found.ErrorCode != 0 {
		return 0, kerrors.Code(found.ErrorCode)
	}
	return found.HighWatermark, nil
}
