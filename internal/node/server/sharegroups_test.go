package server

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// accept lets a member of the group g accept so many records, and leave.
func (q *queueNode) accept(records int) (values []string) {
	cl := q.client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t"))
	defer cl.Close()
	for len(values) < records {
		fetches := cl.PollFetches(q.ctx)
		q.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			values = append(values, string(r.Value))
			r.Ack(kgo.AckAccept)
		}
	}
	q.must(cl.FlushAcks(q.ctx))
	return values
}

func (q *queueNode) wantPosition(want string) {
	q.Helper()
	resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}}).RequestWith(q.ctx, q.cl)
	q.must(err)
	got := "none"
	for _, t := range resp.Groups[0].Topics {
		got = fmt.Sprintf("start %d, lag %d", t.Partitions[0].StartOffset, t.Partitions[0].Lag)
	}
	if got != want || resp.Groups[0].ErrorCode != 0 {
		q.Fatalf("%s, want %s: %+v", got, want, resp)
	}
}

func TestKIP932_LifeOfAShareGroup(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a", "b", "c")
	q.accept(3)
	q.produce(q.cl, "d")
	q.wantPosition("start 3, lag 1")
	if offsets, err := q.admin.FetchOffsets(q.ctx, "g"); err != nil || len(offsets) > 0 {
		t.Errorf("as a consumer group: %v, %v", offsets, err)
	}
	testkit.Until(t, "the reset of the empty group", func() bool {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 2}},
		}}}).RequestWith(q.ctx, q.cl)
		return err == nil && resp.ErrorCode == 0
	})
	q.wantPosition("start 2, lag 2")
	if got := fmt.Sprint(q.accept(2)); got != "[c d]" {
		t.Errorf("after the reset: %s", got)
	}
	if listed, err := q.admin.ListGroups(q.ctx); err != nil || listed["g"].ProtocolType != "share" {
		t.Errorf("%v: %v", listed, err)
	}
	testkit.Until(t, "the deletion", func() bool { _, err := q.admin.DeleteGroup(q.ctx, "g"); return err == nil })
	q.wantPosition("none")
	if r := q.report(); r.Start != -1 {
		t.Errorf("the state of the queue is left: %+v", r)
	}
}
