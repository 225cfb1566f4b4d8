package tiered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/seaweed"
)

func TestMain(m *testing.M) {
	defer seaweed.Stop()
	m.Run()
}

// tieredCluster is a cluster with a bucket in SeaweedFS.
type tieredCluster struct {
	*testkit.Cluster
	bucket *seaweed.Bucket
}

// startTiered starts nodes that upload small slices, and do everything soon. Two clusters may share a bucket.
func startTiered(t *testing.T, bucket *seaweed.Bucket, nodes int, settings ...string) tieredCluster {
	soon := []string{
		"remote.log.slice.bytes=8192", "remote.log.upload.interval.ms=200", "remote.log.manager.task.interval.ms=50",
		"log.segment.delete.delay.ms=0", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	}
	spec := rig.Spec{Nodes: rig.Combined(nodes), Settings: slices.Concat(bucket.Settings(), soon, settings)}
	return tieredCluster{testkit.Start(t, spec), bucket}
}

// keepsLittle are the settings of a tiered topic that keeps one small segment on the disk.
var keepsLittle = []string{"remote.storage.enable=true", "local.retention.bytes=1", "internal.segment.bytes=8192"}

func (c tieredCluster) must(errs ...error) {
	c.T.Helper()
	if err := errors.Join(errs...); err != nil {
		c.T.Fatal(err)
	}
}

// awaitReport waits until the leader of a partition reports what is good.
func (c tieredCluster) awaitReport(topic string, partition int32, what string, good func(tiering.Report) bool) (r tiering.Report) {
	c.T.Helper()
	testkit.Await(c.T, what, func(ctx context.Context) error {
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition = partition
		asked.Timestamp = -2
		asked.UnknownTags.Set(tiering.Tag, nil)
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
		resp, err := req.RequestWith(ctx, c.Root())
		if err != nil {
			return err
		}
		value, _ := apis.FindTag(&resp.Topics[0].Partitions[0].UnknownTags, tiering.Tag)
		if r, err = tiering.ParseReport(value); err == nil && !good(r) {
			err = fmt.Errorf("%+v", r)
		}
		return err
	})
	return r
}
