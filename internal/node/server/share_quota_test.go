package server

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A worker whose client is in debt acquires nothing, so the record is still new for the next one.
func TestKIP932_NoRecordIsAcquiredAboveTheQuota(t *testing.T) {
	q := newQueueNode(t)
	_, err := q.admin.AlterClientQuotas(q.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("limited")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 10}},
	}})
	q.must(err)
	_, err = q.admin.CreateTopic(q.ctx, 1, 1, nil, "later") // the broker has the quota when it has this topic
	q.must(err)
	limited := func(id string) *worker {
		return &worker{queueNode: q, conn: q.client(kgo.ClientID("limited")), id: id}
	}
	producer, large := q.client(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat("x", 5000)
	q.produce(producer, large)
	limited("first").wantFetch("0:" + large + "/1")
	q.produce(producer, "next")

	second := limited("second")
	resp, err := second.fetchRequest(5000).RequestWith(q.ctx, second.conn.SeedBrokers()[0])
	q.must(err)
	if got := acquired(&resp.Topics[0].Partitions[0]); len(got) > 0 || resp.ThrottleMillis == 0 {
		t.Fatalf("a new connection gets %v, and a pause of %d ms", got, resp.ThrottleMillis)
	}
	q.worker("free").wantFetch("1:next/1")
}
