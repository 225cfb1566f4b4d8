package server

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func newLetterNode(t *testing.T) *queueNode {
	return newQueueNode(t, "errors.deadletterqueue.topic.name", "dlq.t", "errors.deadletterqueue.copy.record.enable", "true")
}

func (q *queueNode) cutPower() {
	left := q.disk.CrashClone(vfs.CrashOptions{})
	q.end(q.T)
	q.start(left)
}

// wantLetters waits for the first letters, which it writes as offset:value, or offset!reason without a copy.
func (q *queueNode) wantLetters(want ...string) {
	q.Helper()
	var got []string
	for reader := q.client(kgo.ConsumeTopics("dlq.t")); len(got) < len(want); q.must(q.ctx.Err()) {
		for r := range reader.PollFetches(q.ctx).RecordsAll() {
			letter := fmt.Sprintf("%s:%.20s", r.Headers[2].Value, r.Value)
			if last := r.Headers[len(r.Headers)-1]; last.Key == types.DeadLetterOmitted && r.Value == nil {
				letter = fmt.Sprintf("%s!%s", r.Headers[2].Value, last.Value)
			}
			got = append(got, letter)
		}
	}
	if !slices.Equal(got, want) {
		q.Fatalf("the letters are %q, want %q", got, want)
	}
}

// hold fetches until the worker has so many records.
func (w *worker) hold(records int64) {
	testkit.Until(w.T, "the records to be held", func() bool {
		_, err := w.fetchRequest(100).RequestWith(w.ctx, w.conn.SeedBrokers()[0])
		w.must(err)
		return w.report().Held == records
	})
}

func TestKIP1191_LetterThatIsTooLargeHoldsUpNoOther(t *testing.T) {
	q := newLetterNode(t)
	_, err := q.admin.CreateTopic(q.ctx, 1, 1, map[string]*string{
		"errors.deadletterqueue.group.enable": new("true"), "max.message.bytes": new("2000"), "compression.type": new("uncompressed"),
	}, "dlq.t")
	q.must(err)
	noise := make([]byte, 5000)
	rand.Read(noise)
	q.produce(q.cl, string(noise), "a", strings.Repeat("x", 5000), "b") // the third fits until the topic decompresses it
	w := q.worker("w")
	w.hold(4)
	w.acknowledge(0, slices.Repeat([]int8{sharepartition.Reject}, 4)...)
	const tooLarge = "!The record is too large for the dead-letter topic."
	q.wantLetters("0"+tooLarge, "1:a", "2"+tooLarge, "3:b")
}

func TestKIP1191_RejectionOutlastsABrokenLetterTopicAndAPowerCut(t *testing.T) {
	q := newLetterNode(t)
	_, err := q.admin.CreateTopic(q.ctx, 1, 1, nil, "dlq.t")
	q.must(err)
	q.produce(q.cl, "poison")
	w := q.worker("w")
	w.wantFetch("0:poison/1")
	w.acknowledge(0, sharepartition.Reject)
	if r := q.report(); r.Letters != 1 || r.Start != 0 || !strings.Contains(r.Trouble, "group.enable") {
		t.Errorf("%+v", r)
	}
	q.cutPower()
	q.produce(q.cl, "next")
	q.worker("next").wantFetch("1:next/1")
	_, err = q.admin.AlterTopicConfigs(q.ctx, []kadm.AlterConfig{{Name: "errors.deadletterqueue.group.enable", Value: new("true")}}, "dlq.t")
	q.must(err)
	q.wantLetters("0:poison")
	testkit.Until(t, "the record to be finished", func() bool { return q.report().Start == 1 })
}

// Apache Kafka stores Archiving before it writes a letter, and no notes.
func TestKIP1191_ArchivingOfApacheKafkaEndsAsALetter(t *testing.T) {
	q := newLetterNode(t)
	q.produce(q.cl, "gone", "poison", "c")
	resp, err := (&kmsg.WriteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.WriteShareGroupStateRequestTopic{{
		TopicID: q.topic, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{StateEpoch: 1, StateBatches: []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			{FirstOffset: 0, LastOffset: 1, DeliveryState: int8(recordschema.Archiving), DeliveryCount: 5},
		}}},
	}}}).RequestWith(q.ctx, q.cl.SeedBrokers()[0])
	if q.must(err); resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v", resp)
	}
	q.cutPower()
	testkit.Until(t, "the deletion of the first record", func() bool {
		deleted, err := q.admin.DeleteRecords(q.ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
		return err == nil && deleted["t"][0].LowWatermark == 1
	})
	q.worker("w").wantFetch("2:c/1")
	q.wantLetters("0!The record is no longer in its topic.", "1:poison")
	testkit.Until(t, "the records to be finished", func() bool { return q.report().Start == 2 })
	if l := q.report().Notes.Losses; len(l) != 1 || !l[0].Lettered || l[0].Reason != sharereport.LossExhausted {
		t.Errorf("%+v", l)
	}
}

// The log ends below the reset, as it does when an unclean election has taken the last records.
func TestKIP932_RecordsAtOffsetsThatWereLostAfterAResetAreDelivered(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a", "b")
	q.initialize(2, 5)
	if r := q.report(); r.Start != 5 {
		t.Errorf("the same leader has lost nothing, but reports %+v", r)
	}
	q.cutPower()
	q.produce(q.cl, "c", "d", "e", "f")
	q.worker("w").wantFetch("2:c/1", "3:d/1", "4:e/1", "5:f/1")
}

func TestKIP932_ReportCreatesNothingAndNeedsShareGroups(t *testing.T) {
	q := &queueNode{T: t, ctx: t.Context()}
	q.start(vfs.NewMem())
	_, err := q.admin.CreateTopic(q.ctx, 1, 1, nil, "t")
	q.must(err)
	testkit.Until(t, "a report", func() bool { return q.report().Start == -1 })
	topics, err := q.admin.ListTopicsWithInternal(q.ctx)
	if q.must(err); topics.Has(types.ShareGroupStateTopic) {
		t.Error("the report has created the topic of the states")
	}
	resp, err := (&kmsg.UpdateFeaturesRequest{TimeoutMillis: 30_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "share.version", UpgradeType: 2}}}).
		RequestWith(q.ctx, q.cl)
	if q.must(err); resp.ErrorCode != 0 {
		t.Fatal(*resp.ErrorMessage)
	}
	testkit.Until(t, "the end of the reports", func() bool { return q.report().Start == -2 })
}

func TestKIP932_FetchCountsAgainstTheQuota(t *testing.T) {
	q := newQueueNode(t)
	_, err := q.admin.AlterClientQuotas(q.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
	}})
	q.must(err)
	producer, w := q.client(kgo.ProducerBatchCompression(kgo.NoCompression())), q.worker("w")
	testkit.Until(t, "a pause", func() bool {
		q.produce(producer, strings.Repeat("x", 20_000))
		resp, err := w.fetchRequest(1000).RequestWith(q.ctx, w.conn.SeedBrokers()[0])
		q.must(err)
		return resp.ThrottleMillis > 0
	})
}
