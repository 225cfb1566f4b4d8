package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// queueNode is a node with the topic t, which the share group g reads from its start. The tests speak for
// the group's coordinator, so that they choose the epochs.
type queueNode struct {
	*testing.T
	*node
	ctx   context.Context
	disk  *vfs.Mem
	cl    *kgo.Client
	admin *kadm.Client
	topic types.UUID
}

func (q *queueNode) must(err error) {
	q.Helper()
	if err != nil {
		q.Fatal(err)
	}
}

func (q *queueNode) start(disk *vfs.Mem) {
	q.disk, q.node = disk, startNodeOn(q.T, disk, "/d", "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1",
		"errors.deadletterqueue.auto.create.topics.enable=true")
	q.cl = q.client()
	q.admin = kadm.NewClient(q.cl)
}

func (q *queueNode) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(q.out.find(q.T, `clients +(\S+)`)), kgo.DefaultProduceTopic("t"))...)
	q.must(err)
	q.Cleanup(cl.Close)
	return cl
}

func newQueueNode(t *testing.T, settings ...string) *queueNode {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	q := &queueNode{T: t, ctx: ctx}
	q.start(vfs.NewMem())
	change := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"}
	for pair := range slices.Chunk(append(settings, "share.auto.offset.reset", "earliest"), 2) {
		change.Configs = append(change.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	changed, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{change}}).RequestWith(ctx, q.cl)
	if q.must(err); changed.Resources[0].ErrorCode != 0 {
		t.Fatal(*changed.Resources[0].ErrorMessage)
	}
	created, err := q.admin.CreateTopic(ctx, 1, 1, nil, "t")
	q.must(err)
	q.topic = types.UUID(created.ID)
	q.initialize(1, -1)
	return q
}

func (q *queueNode) initialize(epoch int32, start int64) {
	key := types.QueueKey{Group: "g", TopicID: q.topic}.String()
	testkit.Until(q.T, "the queue to be initialized", func() bool {
		_, _ = q.cl.SeedBrokers()[0].Request(q.ctx, &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key}})
		resp, err := (&kmsg.InitializeShareGroupStateRequest{GroupID: "g", Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID: q.topic, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: epoch, StartOffset: start}},
		}}}).RequestWith(q.ctx, q.cl.SeedBrokers()[0])
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
}

func (q *queueNode) produce(cl *kgo.Client, values ...string) {
	for _, v := range values {
		q.must(cl.ProduceSync(q.ctx, kgo.StringRecord(v)).FirstErr())
	}
}

func (q *queueNode) report() *sharereport.Report {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = -1
	p.UnknownTags.Set(sharereport.Tag, []byte("g"))
	resp, err := (&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}}).
		RequestWith(q.ctx, q.cl.SeedBrokers()[0])
	q.must(err)
	report := &sharereport.Report{Start: -2}
	resp.Topics[0].Partitions[0].UnknownTags.Each(func(_ uint32, b []byte) { report, err = sharereport.Parse(b) })
	q.must(err)
	return report
}

// worker is a member with a connection and a session.
type worker struct {
	*queueNode
	conn  *kgo.Client
	id    string
	epoch int32
}

func (q *queueNode) worker(id string) *worker { return &worker{queueNode: q, conn: q.client(), id: id} }

func (w *worker) fetchRequest(waitMs int32) *kmsg.ShareFetchRequest {
	w.epoch++
	return &kmsg.ShareFetchRequest{
		GroupID: new("g"), MemberID: &w.id, ShareSessionEpoch: w.epoch - 1, MaxWaitMillis: waitMs, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: w.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
}

// wantFetch waits for records, which it writes as offset:value/delivery.
func (w *worker) wantFetch(want ...string) {
	w.Helper()
	var got []string
	for len(got) < len(want) {
		resp, err := w.fetchRequest(5000).RequestWith(w.ctx, w.conn.SeedBrokers()[0])
		if w.must(err); resp.ErrorCode != 0 {
			w.Fatal(kerrors.Code(resp.ErrorCode))
		}
		for _, t := range resp.Topics {
			got = append(got, acquired(&t.Partitions[0])...)
		}
	}
	if !slices.Equal(got, want) {
		w.Fatalf("%s gets %v, want %v", w.id, got, want)
	}
}

func acquired(p *kmsg.ShareFetchResponseTopicPartition) (got []string) {
	for b := range record.Batches(p.Records) {
		for r := range b.Records(1 << 20) {
			delivery := int16(0) // was sent, but not acquired
			for _, a := range p.AcquiredRecords {
				if a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset {
					delivery = a.DeliveryCount
				}
			}
			got = append(got, fmt.Sprintf("%d:%s/%d", r.Offset, r.Value, delivery))
		}
	}
	return got
}

func (w *worker) acknowledge(first int64, answers ...int8) {
	w.Helper()
	w.epoch++
	resp, err := (&kmsg.ShareAcknowledgeRequest{GroupID: new("g"), MemberID: &w.id, ShareSessionEpoch: w.epoch - 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
		TopicID: w.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{
			FirstOffset: first, LastOffset: first + int64(len(answers)) - 1, AcknowledgeTypes: answers,
		}}}},
	}}}).RequestWith(w.ctx, w.conn.SeedBrokers()[0])
	if w.must(err); resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		w.Fatalf("%+v", resp)
	}
}

func TestKIP932_ConfirmedAcceptSurvivesAPowerCut(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a", "b", "c", "d")
	w := q.worker("w")
	w.wantFetch("0:a/1", "1:b/1", "2:c/1", "3:d/1")
	w.acknowledge(1, sharepartition.Accept, sharepartition.Release, sharepartition.Reject)
	left := q.disk.CrashClone(vfs.CrashOptions{})
	if r := q.report(); r.Held != 1 || r.Retrying != 1 || r.Finished != 2 || r.Workers[0].Member != "w" || r.Notes.GivenUp != 1 {
		t.Errorf("%+v", r)
	}
	q.end(t)
	q.start(left)
	q.worker("next").wantFetch("0:a/1", "2:c/2")
	if r := q.report(); r.Notes.GivenUp != 1 || r.Notes.Losses[0].First != 3 {
		t.Errorf("%+v", r.Notes)
	}
}

func TestQueueTrap08_OnlyCommittedRecordsArrive(t *testing.T) {
	q := newQueueNode(t, "share.isolation.level", "read_committed")
	cl := q.client(kgo.TransactionalID("id"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		q.must(cl.BeginTransaction())
		q.produce(cl, fmt.Sprint(end))
		q.must(cl.EndTransaction(q.ctx, end))
	}
	testkit.Until(t, "the last marker", func() bool { return q.report().End == 6 })
	w := q.worker("w")
	w.wantFetch("2:true/1")
	w.acknowledge(2, sharepartition.Accept)
	if r := q.report(); r.Start != 6 || r.Notes.GivenUp != 0 {
		t.Errorf("%+v with %+v", r, r.Notes)
	}
}

func TestQueueTrap09_EndOfAConnectionReleasesAndAcquiresNothing(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a")
	gone := q.worker("gone")
	gone.wantFetch("0:a/1")
	ctx, hangUp := context.WithTimeout(q.ctx, 100*time.Millisecond)
	defer hangUp()
	if _, err := gone.fetchRequest(60_000).RequestWith(ctx, gone.conn.SeedBrokers()[0]); err == nil {
		t.Fatal("the fetch did not wait")
	}
	gone.conn.Close()
	w := q.worker("w")
	w.wantFetch("0:a/2")
	q.produce(q.cl, "b")
	w.wantFetch("1:b/1")
}

func TestQueueTrap10_ResetMeetsAQueueThatIsLoaded(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a")
	old := q.worker("old")
	old.wantFetch("0:a/1")
	old.acknowledge(0, sharepartition.Accept)
	q.initialize(2, 0)
	q.worker("new").wantFetch("0:a/1")
}

func TestKIP1191_RejectionIsConfirmedAfterItsLetter(t *testing.T) {
	q := newLetterNode(t)
	q.produce(q.cl, "a", "poison")
	w := q.worker("w")
	w.wantFetch("0:a/1", "1:poison/1")
	w.acknowledge(0, sharepartition.Accept, sharepartition.Reject)
	left := q.disk.CrashClone(vfs.CrashOptions{})
	q.end(t)
	q.start(left)
	letters := q.client(kgo.ConsumeTopics("dlq.t")).PollFetches(q.ctx).Records()
	if len(letters) != 1 || string(letters[0].Value) != "poison" || letters[0].Headers[2].Key != "__dlq.errors.offset" || string(letters[0].Headers[2].Value) != "1" {
		t.Fatalf("%+v", letters)
	}
	testkit.Until(t, "the share coordinator to load", func() bool { return q.report().Error == "" })
	if r := q.report(); r.Loaded || r.Start != 2 || !r.Notes.Losses[0].Lettered {
		t.Errorf("%+v with %+v", r, r.Notes)
	}
}

func TestKIP1191_RecordThatFitsOnlyCompressedGetsItsLetter(t *testing.T) {
	q := newLetterNode(t)
	large := strings.Repeat("x", 2<<20)
	q.produce(q.client(kgo.ProducerBatchMaxBytes(4<<20), kgo.ProducerBatchCompression(kgo.GzipCompression())), large, "small")
	w := q.worker("w")
	w.hold(2)
	w.acknowledge(0, sharepartition.Reject, sharepartition.Reject)
	var got []string
	for reader := q.client(kgo.ConsumeTopics("dlq.t")); len(got) < 2; q.must(q.ctx.Err()) {
		reader.PollFetches(q.ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, []string{large, "small"}) {
		t.Errorf("%d letters, the first of %d bytes", len(got), len(got[0]))
	}
}
