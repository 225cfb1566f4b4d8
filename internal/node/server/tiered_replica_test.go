package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestTieredReplicas(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, testClusterID, 3, "follower.fetch.last.tiered.offset.enable=true")
	s.run("a-rebuilt-leader-knows-repeated-batches", rebuiltLeaderKnowsRepeatedBatches)
	s.run("a-new-follower-begins-at-the-tiered-end", newFollowerBeginsAtTheTieredEnd)
	s.run("a-follower-serves-tiered-records", followerServesTieredRecords)
	s.run("the-bucket-wins-after-an-unclean-election", bucketWinsAfterAnUncleanElection)
	s.run("the-bucket-outlasts-the-only-disk", bucketOutlastsTheOnlyDisk)
}

func rebuiltLeaderKnowsRepeatedBatches(s withBucket, topic string) {
	s.create(topic, []int32{1}, onlyInBucket())
	wantAt := func(sequence int32) {
		s.t.Helper()
		batch := batchOf(record.BuilderOptions{HasProducer: true, ProducerID: 77, BaseSequence: sequence}, 10, "once")
		if got := s.send(s.leaderOf(topic), topic, batch); got.ErrorCode != 0 || got.BaseOffset != int64(sequence) {
			s.t.Fatalf("the batch with sequence %d gets offset %d and code %d", sequence, got.BaseOffset, got.ErrorCode)
		}
	}
	wantAt(0)
	wantAt(10)
	s.awaitOnlyInBucket(1, topic, 20)
	resume := s.stopStore() // so that the last batch stays local
	wantAt(20)
	s.set(topic, "local.retention.bytes", "-1", "remote.log.copy.disable", "true")
	s.create(topic+"-later", []int32{1}, nil) // the leader has applied the settings when it has this topic
	resume()
	s.moveTo(topic, 2)
	for range 2 {
		s.awaitTieringAt(2, topic, "the new leader", func(r tiering.Report) bool { return r.Start == 0 && r.LocalStart >= 20 })
		for _, sequence := range []int32{0, 10, 20} {
			wantAt(sequence)
		}
		s.restart(2)
	}
	wantAt(30)
	s.wantOffsets(topic, 0, 40)
}

func newFollowerBeginsAtTheTieredEnd(s withBucket, topic string) {
	s.create(topic, []int32{1}, onlyInBucket("local.retention.bytes", "-1"))
	s.fill(topic, 10)
	s.awaitTieringAt(1, topic, "the uploads", func(r tiering.Report) bool { return r.TieredEnd == 100 && r.LocalStart == 0 })
	s.moveTo(topic, 2)
	s.awaitOnlyInBucket(2, topic, 100)
	s.wantOffsets(topic, 0, 100)
}

func followerServesTieredRecords(s withBucket, topic string) {
	s.create(topic, []int32{1}, onlyInBucket())
	s.fill(topic, 6)
	s.awaitOnlyInBucket(1, topic, 60)
	s.moveTo(topic, 1, 2)
	s.deleteBelow(topic, 15) // within a batch, and so within a slice
	if l := s.logOf(2, topic); l.start != 15 || l.end != 60 || len(l.batches) != 5 || l.batches[0].BaseOffset() != 10 {
		s.t.Errorf("the follower has %d batches, with the offsets %d to %d", len(l.batches), l.start, l.end)
	}
	s.moveTo(topic, 2)
	s.wantOffsets(topic, 15, 60)
}

// wantNoService fails unless a leader waits for the bucket, and refuses producers and consumers.
func (s withBucket) wantNoService(broker int, topic string, id types.UUID) {
	s.t.Helper()
	s.awaitTieringAt(broker, topic, "the leader to wait", func(r tiering.Report) bool { return r.AwaitsBucket && r.Cause == tiering.StoreFails })
	leader := s.kafka.Broker(broker)
	listed, err := leader.Request(s.t.Context(), listOffsetsOf(topic, 0, -1))
	s.must(err)
	codes := []int16{
		s.send(leader, topic, batchOf(record.BuilderOptions{}, 1, "early")).ErrorCode,
		listed.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode,
		s.fetchFirst(leader, topic, id).Topics[0].Partitions[0].ErrorCode,
	}
	if slices.ContainsFunc(codes, func(code int16) bool { return kerrors.Code(code) != kerrors.NotLeaderOrFollower }) {
		s.t.Errorf("Produce, ListOffsets and Fetch get the codes %v", codes)
	}
}

// fetchFirst asks for offset 0, and does not wait.
func (s withBucket) fetchFirst(from *kgo.Broker, topic string, id types.UUID) *kmsg.FetchResponse {
	part := kmsg.NewFetchRequestTopicPartition()
	part.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{part}}}
	resp, err := from.Request(s.t.Context(), req)
	s.must(err)
	return resp.(*kmsg.FetchResponse)
}

func bucketWinsAfterAnUncleanElection(s withBucket, topic string) {
	id := s.create(topic, []int32{1, 2}, onlyInBucket("min.insync.replicas", "1"))
	s.fill(topic, 2)
	s.stop(2)
	s.fill(topic, 6)
	s.awaitOnlyInBucket(1, topic, 80)
	resume := s.stopStore()
	s.fill(topic, 2) // these are lost
	s.stop(1)
	s.start(2)
	testkit.Await(s.t, "an unclean election", func(ctx context.Context) error {
		var set kadm.TopicsSet
		set.Add(topic, 0)
		if _, err := s.admin.ElectLeaders(ctx, kadm.ElectLiveReplica, set); err != nil {
			return err
		}
		if topics, err := s.admin.ListTopics(ctx, topic); err != nil || topics[topic].Partitions[0].Leader != 2 {
			return errors.Join(err, errors.New("broker 2 does not lead"))
		}
		return nil
	})
	s.wantNoService(2, topic, id)
	resume()
	s.awaitOnlyInBucket(2, topic, 80)
	s.awaitRecovered(id)
	s.write(topic, 1, 5, "after the election")
	s.start(1)
	s.moveTo(topic, 1)
	s.wantOffsets(topic, 0, 85)
	if l := s.logOf(1, topic); l.end != 85 {
		s.t.Errorf("the first leader ends at %d", l.end)
	}
}

func bucketOutlastsTheOnlyDisk(s withBucket, topic string) {
	id := s.create(topic, []int32{1}, onlyInBucket("remote.log.delete.on.disable", "true"))
	s.fill(topic, 6)
	s.awaitOnlyInBucket(1, topic, 60)
	s.replaceDisk(1)
	s.awaitOnlyInBucket(1, topic, 60)
	s.awaitRecovered(id)
	s.fill(topic, 1)
	s.wantOffsets(topic, 0, 70)

	// Turning tiering off is the way out if the store is gone too.
	s.stopStore()
	s.replaceDisk(1)
	s.wantNoService(1, topic, id)
	s.set(topic, tiering.EnableSetting, "false")
	s.fill(topic, 1)
	s.wantOffsets(topic, 0, 10)
}

func TestTieredTopicsOfOneNode(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, testClusterID, 1)
	s.run("retention-by-size", func(s withBucket, topic string) { retentionRemovesSlices(s, topic, "retention.bytes", "1") })
	s.run("retention-by-time", func(s withBucket, topic string) { retentionRemovesSlices(s, topic, "retention.ms", "1") })
	s.run("off-and-on", tieringIsTurnedOffAndOn)
	s.run("quotas-count-tiered-reads", quotasCountTieredReads)
	s.run("a-restored-topic-misses-no-replica", restoredTopicMissesNoReplica)
	s.run("a-power-cut-needs-no-store", powerCutNeedsNoStore)
}

// With the store, retention removes single slices. Without it, it still limits the disk.
func retentionRemovesSlices(s withBucket, topic, setting, keepNothing string) {
	s.create(topic, []int32{0}, onlyInBucket())
	s.fill(topic, 12)
	before := s.awaitOnlyInBucket(0, topic, 120)
	if len(s.firstSlice(before)) == 0 {
		s.t.Fatal("the bucket has no first slice")
	}
	if setting == "retention.bytes" {
		s.set(topic, setting, "5000")
		r := s.awaitTieringAt(0, topic, "retention", func(r tiering.Report) bool { return r.Start > 0 && r.RemoteBytes < before.RemoteBytes })
		if r.Start > 70 || r.RemoteBytes < 5000 {
			s.t.Errorf("retention has taken too much: %+v", r)
		}
		s.wantOffsets(topic, r.Start, 120)
		s.set(topic, setting, "-1")
	}
	resume := s.stopStore()
	s.fill(topic, 6)
	s.set(topic, setting, keepNothing)
	s.awaitTieringAt(0, topic, "retention without the store", func(r tiering.Report) bool { return r.Start > 120 })
	s.set(topic, setting, "-1")
	resume()
	s.awaitFirstSliceGone(before)
	s.create(topic+"-later", []int32{0}, nil) // the leader has applied the setting when it has this topic
	s.fill(topic, 1)
	s.wantOffsets(topic, s.awaitOnlyInBucket(0, topic, 190).Start, 190)
}

func tieringIsTurnedOffAndOn(s withBucket, topic string) {
	s.create(topic, []int32{0}, onlyInBucket("remote.log.delete.on.disable", "true"))
	s.fill(topic, 4)
	first := s.awaitOnlyInBucket(0, topic, 40)
	s.set(topic, tiering.EnableSetting, "false")
	s.awaitTieringAt(0, topic, "the start to rise", func(r tiering.Report) bool { return r.ID == "" && r.Start == 40 })
	s.fill(topic, 4)
	s.set(topic, tiering.EnableSetting, "true")
	if r := s.awaitOnlyInBucket(0, topic, 80); r.ID == first.ID || r.Start != 40 {
		s.t.Errorf("the second time it reports %+v", r)
	}
	s.wantOffsets(topic, 40, 80)
}

func quotasCountTieredReads(s withBucket, topic string) {
	const bytesPerSecond = 2000
	id := s.create(topic, []int32{0}, onlyInBucket())
	s.write(topic, 1, 1, strings.Repeat("x", 2500))
	s.awaitOnlyInBucket(0, topic, 1)
	s.wantOffsets(topic, 0, 1)
	_, err := s.admin.AlterClientQuotas(s.t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("limited")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: bytesPerSecond}},
	}})
	s.must(err)
	s.create(topic+"-later", []int32{0}, nil) // the broker has the quota when it has this topic
	reader := testkit.ClientOf(s.t, s.clientAddr(0), kgo.ClientID("limited")).SeedBrokers()[0]
	for range 100 { // without their records, these answers would stay below the quota
		if s.fetchFirst(reader, topic, id).ThrottleMillis > 0 {
			return
		}
	}
	s.t.Error("the reader is not throttled")
}

func restoredTopicMissesNoReplica(s withBucket, topic string) {
	s.create(topic, []int32{0}, onlyInBucket(tiering.RestoreSetting, fmt.Sprint(types.UUID{1: 7}, "/5")))
	s.fill(topic, 1)
	if logged := s.nodes[0].logs.find(s.t, `(?s)(.*)`); strings.Contains(logged, "the only replica") {
		s.t.Errorf("the node warns:\n%s", logged)
	}
}

// The controller calls the election of an only replica unclean after every crash, whatever its durability.
func powerCutNeedsNoStore(s withBucket, topic string) {
	topics := map[string]string{"strict": topic, "replicated": topic + "-replicated", "relaxed": topic + "-relaxed"}
	for durability, topic := range topics {
		s.create(topic, []int32{0}, onlyInBucket("durability", durability, "flush.messages", "1"))
		s.fill(topic, 2)
		s.awaitOnlyInBucket(0, topic, 20)
	}
	resume := s.stopStore()
	left := s.disks[0].(*vfs.Mem).CrashClone(vfs.CrashOptions{})
	s.stop(0)
	s.disks[0] = left
	s.start(0)
	for _, topic := range topics {
		s.fill(topic, 1)
	}
	resume()
	for _, topic := range topics {
		s.awaitOnlyInBucket(0, topic, 30)
		s.wantOffsets(topic, 0, 30)
	}
}

// Nothing else would start a round or an upload within the hour.
func TestFullDiskSendsItsTieredRecordsToTheBucket(t *testing.T) {
	t.Parallel()
	const topic = "clicks"
	s := startWithBucket(t, testClusterID, 1, "remote.log.manager.task.interval.ms=3600000", "remote.log.upload.interval.ms=3600000",
		"remote.log.slice.bytes=1048576", fmt.Sprint("log.dir.min.free.bytes=", 1<<30))
	s.create(topic, []int32{0}, onlyInBucket("local.retention.bytes", "-1"))
	s.fill(topic, 6)
	s.disks[0].(*vfs.Mem).SetCapacity(1 << 30)
	s.awaitOnlyInBucket(0, topic, 60)
	s.wantOffsets(topic, 0, 60)
}
