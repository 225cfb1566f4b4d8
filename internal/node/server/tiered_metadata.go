package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// tieredMetadata is the cluster's metadata as package remote needs it. What a broker learns about its bucket goes into
// settings that all brokers share, so that it outlasts restarts and leaders, and a person can see and remove it.
type tieredMetadata struct{ b *brokerRole }

// LeaderEpoch implements remote.Metadata.
func (m tieredMetadata) LeaderEpoch(ctx context.Context, tp types.TopicPartition) (int32, error) {
	ctx, cancel := context.WithTimeout(ctx, tieredClusterTimeout)
	defer cancel()
	im, err := m.b.newestImage(ctx)
	if err != nil {
		return -1, err
	}
	topic, ok := im.Topics.ByName(tp.Topic)
	if !ok || int(tp.Partition) >= len(topic.Partitions) {
		return -1, nil
	}
	return topic.Partitions[tp.Partition].LeaderEpoch, nil
}

// SetMarker implements remote.Metadata.
func (m tieredMetadata) SetMarker(ctx context.Context, key string) error {
	before := m.b.remote.Config().Marker
	if err := m.awaitSettings(ctx); err != nil || m.b.remote.Config().Marker != before { // another broker was first
		return err
	}
	return m.alter(ctx, config.MarkerSetting, kmsg.IncrementalAlterConfigOpSet, key)
}

// AddConflict implements remote.Metadata.
func (m tieredMetadata) AddConflict(ctx context.Context, entry string) error {
	return m.alter(ctx, config.ConflictsSetting, kmsg.IncrementalAlterConfigOpAppend, entry)
}

// alter changes a setting of all brokers, and waits until this broker has applied the change.
func (m tieredMetadata) alter(ctx context.Context, name string, op kmsg.IncrementalAlterConfigOp, value string) error {
	ctx, cancel := context.WithTimeout(ctx, tieredClusterTimeout)
	defer cancel()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Op: op, Value: &value}},
	}}
	answer, err := m.b.channel.Send(ctx, req)
	if err != nil {
		return err
	}
	results := answer.(*kmsg.IncrementalAlterConfigsResponse).Resources
	if len(results) != 1 {
		return errors.New("the controller's answer lacks the resource")
	}
	if code := kerrors.Code(results[0].ErrorCode); code != kerrors.None {
		return fmt.Errorf("the controller refuses to change %s: %w", name, code)
	}
	return m.awaitSettings(ctx)
}

// awaitSettings waits until all settings that were committed before the call are in force on this broker.
func (m tieredMetadata) awaitSettings(ctx context.Context) error {
	newest, err := m.b.newestImage(ctx)
	if err != nil {
		return err
	}
	return m.b.loader.AwaitImage(ctx, func(im *image.Image) bool { return im.Offset >= newest.Offset })
}
