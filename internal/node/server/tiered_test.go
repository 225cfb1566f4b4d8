package server

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// startTiered starts brokers that share a bucket in a directory, and do everything soon.
func startTiered(t *testing.T, bucket string, brokers int, settings ...string) side {
	settings = append([]string{
		"remote.log.storage.url=file://" + bucket, "remote.log.slice.bytes=4096", "remote.log.upload.interval.ms=50",
		"remote.log.manager.task.interval.ms=20", "remote.log.delete.delay.ms=0", "log.segment.delete.delay.ms=0",
	}, settings...)
	return startSide(t, testClusterID, rig.Spec{Settings: settings}, brokers, nil)
}

// tieredTopic returns the settings of a topic that keeps one small segment on the disk.
func tieredTopic() map[string]string {
	return map[string]string{tiering.EnableSetting: "true", "local.retention.bytes": "1", "internal.segment.bytes": "3000"}
}

// awaitTiering waits for a report of the leader of partition 0.
func (s side) awaitTiering(topic, what string, good func(tiering.Report) bool) (r tiering.Report) {
	s.t.Helper()
	testkit.Await(s.t, what, func(ctx context.Context) error {
		req := listOffsetsOf(topic, 0, -2)
		req.Topics[0].Partitions[0].UnknownTags = kmsg.Tags{}
		req.Topics[0].Partitions[0].UnknownTags.Set(tiering.Tag, nil)
		resp, err := s.leaderOf(topic).Request(ctx, req)
		if err != nil {
			return err
		}
		value, _ := apis.FindTag(&resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].UnknownTags, tiering.Tag)
		if r, err = tiering.ParseReport(value); err == nil && !good(r) {
			err = fmt.Errorf("%+v", r)
		}
		return err
	})
	return r
}

// wantOffsets fails unless a consumer of partition 0 gets exactly the offsets from start to end.
func (s side) wantOffsets(topic string, start, end int64) {
	s.t.Helper()
	consumer := testkit.ClientOf(s.t, s.clientAddr(0), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer consumer.Close()
	next := start
	testkit.Await(s.t, "all records of "+topic, func(ctx context.Context) error {
		for next < end && ctx.Err() == nil {
			for _, r := range consumer.PollFetches(ctx).Records() {
				if r.Offset != next {
					s.t.Fatalf("the consumer got offset %d instead of %d", r.Offset, next)
				}
				next++
			}
		}
		return ctx.Err()
	})
}

func TestTieredRecordsAreReadAndANewReplicaCopiesOnlyTheRest(t *testing.T) {
	t.Parallel()
	const topic, records = "clicks", 1000
	s := startTiered(t, t.TempDir(), 2)
	s.create(topic, []int32{0}, tieredTopic())
	s.write(topic, records/10, 10, "a value of some length")
	s.awaitTiering(topic, "all records in the bucket", func(r tiering.Report) bool {
		return r.TieredEnd == records && r.LocalStart > records*8/10 && r.Start == 0
	})
	s.wantOffsets(topic, 0, records)
	first, err := s.admin.ListOffsetsAfterMilli(t.Context(), 1, topic)
	s.must(err)
	if got := first[topic][0]; got.Offset != 0 || got.Err != nil {
		t.Errorf("the search by time has found %+v", got)
	}

	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(topic, 0, []int32{1})
	_, err = s.admin.AlterPartitionAssignments(t.Context(), move)
	s.must(err)
	testkit.Await(t, "the move", func(ctx context.Context) error {
		topics, err := s.admin.ListTopics(ctx, topic)
		if p := topics[topic].Partitions[0]; err == nil && (p.Leader != 1 || len(p.Replicas) != 1) {
			err = fmt.Errorf("%+v", p)
		}
		return err
	})
	s.stop(1)
	s.start(1)
	s.awaitTiering(topic, "the new replica's starts", func(r tiering.Report) bool { return r.Start == 0 && r.LocalStart > records*8/10 })
	s.write(topic, 10, 10, "after the move")
	s.wantOffsets(topic, 0, records+100)

	s.deleteBelow(topic, 505)
	s.wantOffsets(topic, 505, records+100)
}
