package server

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestShareGroupWaitsForTieredRecordsAndTheirDeadLetters(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, testClusterID, 1, "share.coordinator.state.topic.num.partitions=1",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"errors.deadletterqueue.auto.create.topics.enable=true")
	q := &queueNode{T: t, node: s.nodes[0], ctx: t.Context(), cl: s.kafka, admin: s.admin}
	q.topic = s.create("t", []int32{0}, onlyInBucket())
	changed, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g", Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("by_duration:PT1H")},
			{Name: "share.record.lock.duration.ms", Value: new("60000")},
			{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.t")},
			{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
		},
	}}}).RequestWith(q.ctx, q.cl)
	if s.must(err); changed.Resources[0].ErrorCode != 0 {
		t.Fatal(*changed.Resources[0].ErrorMessage)
	}
	q.initialize(1, -1)
	keepLocally := func(sizeBytes string) { s.set("t", "local.retention.bytes", sizeBytes) }
	w := q.worker("w")

	// The group begins at a time that only the bucket has.
	s.write("t", 1, 1, "oldest")
	s.awaitOnlyInBucket(0, "t", 1)
	w.wantFetch("0:oldest/1")
	w.acknowledge(0, sharepartition.Accept)

	// A record that a worker holds leaves the disk. Its rejection is confirmed, and its letter waits for the store.
	keepLocally("-1")
	s.create("later", []int32{0}, nil) // the replicas have applied the setting when they have this topic
	s.write("t", 1, 1, "poison")
	w.wantFetch("1:poison/1")
	keepLocally("0")
	s.awaitOnlyInBucket(0, "t", 2)
	s.write("t", 1, 2, "cold")
	s.awaitOnlyInBucket(0, "t", 4)
	resume := s.stopStore()
	w.acknowledge(1, sharepartition.Reject)
	testkit.Until(t, "a read to fail", func() bool {
		if got := w.fetchOnce(w.conn.SeedBrokers()[0], w.fetchRequest(20)); len(got) > 0 {
			t.Fatalf("without the store it gets %v", got)
		}
		return s.awaitTieringAt(0, "t", "a report", func(tiering.Report) bool { return true }).ReadCause != ""
	})
	if r := q.report(); r.Start != 1 || r.Letters != 1 || r.Held != 0 || r.Notes.Expired != 0 || r.Notes.GivenUp != 0 {
		t.Errorf("without the store the queue is %+v", r)
	}

	// One fetch outlasts the failures, and does not wait for more bytes than a block has.
	req := w.fetchRequest(120_000)
	req.MinBytes = 100_000
	fetched := make(chan []string, 1)
	go func() {
		resp, err := req.RequestWith(q.ctx, w.conn.SeedBrokers()[0])
		if err != nil || len(resp.Topics) == 0 {
			fetched <- []string{fmt.Sprint(resp, err)}
			return
		}
		fetched <- acquired(&resp.Topics[0].Partitions[0])
	}()
	resume()
	if got := <-fetched; !slices.Equal(got, []string{"2:cold/1", "3:cold/1"}) {
		t.Errorf("with the store it gets %v", got)
	}
	q.wantLetters("1:poison")
}
