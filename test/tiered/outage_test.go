package tiered

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/seaweed"
)

// outageRecords is how many records are written one by one during an outage. If each waited for a request that hangs,
// they would take several times testkit.Patience.
const outageRecords = 40

func TestABadStoreHoldsUpNoProducerAndNoLocalReader(t *testing.T) {
	t.Parallel()
	c := startTiered(t, seaweed.NewBucket(t), 1)
	for _, fault := range []seaweed.Fault{seaweed.Hang, seaweed.Forbidden, seaweed.Down, seaweed.Full} {
		o := &outage{tieredCluster: c, topic: string(fault)}
		o.CreateTopic(o.topic, 2, keepsLittle...)
		o.goThrough(fault)
	}

	c.bucket.SetFault(seaweed.Hang)
	c.must(c.Root().ProduceSync(t.Context(), &kgo.Record{Topic: string(seaweed.Hang)}).FirstErr())
	testkit.Until(t, "an upload that hangs", func() bool { return c.bucket.Requests() > 0 })
	c.Nodes.Restart()
	c.must(c.Root().ProduceSync(t.Context(), &kgo.Record{Topic: string(seaweed.Hang)}).FirstErr())
}

// outage has a topic of two partitions. One consumer reads the first from the bucket, and the second at its end.
type outage struct {
	tieredCluster
	topic    string
	producer *kgo.Client
	consumer *kgo.Client
	// The offsets that are written and read next, by partition.
	written, read [2]int64
}

func (o *outage) write(ctx context.Context, partition int32) {
	value := fmt.Sprint(o.written[partition], strings.Repeat(" ", 1000))
	o.must(o.producer.ProduceSync(ctx, &kgo.Record{Topic: o.topic, Partition: partition, Value: []byte(value)}).FirstErr())
	o.written[partition]++
}

// catchUp fails if the consumer skips a record.
func (o *outage) catchUp(ctx context.Context, partition int32) {
	for o.read[partition] < o.written[partition] {
		for r := range o.consumer.PollFetches(ctx).RecordsAll() {
			if want := o.read[r.Partition]; r.Offset != want || strings.TrimSpace(string(r.Value)) != fmt.Sprint(want) {
				o.T.Fatalf("%s-%d: got offset %d instead of %d", o.topic, r.Partition, r.Offset, want)
			}
			o.read[r.Partition]++
		}
		o.must(ctx.Err())
	}
}

func (o *outage) goThrough(fault seaweed.Fault) {
	ctx, cancel := context.WithTimeout(o.T.Context(), testkit.Patience)
	defer cancel()
	o.producer = o.Client(testkit.Superuser, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 20 {
		o.write(ctx, 0)
	}
	o.awaitReport(o.topic, 0, "records in the bucket alone", func(r tiering.Report) bool { return r.LocalStart > 0 && r.TieredEnd == 20 })

	o.bucket.SetFault(fault)
	start := kgo.NewOffset().At(0)
	o.consumer = o.Client(testkit.Superuser, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{o.topic: {0: start, 1: start}}))
	defer o.consumer.Close()
	testkit.Until(o.T, "a request to the store", func() bool { return o.bucket.Requests() > 0 })
	for range outageRecords {
		o.write(ctx, 0)
		o.write(ctx, 1)
		o.catchUp(ctx, 1)
	}
	if fault != seaweed.Full && o.read[0] > 0 {
		o.T.Fatalf("%s: the consumer has records that only the bucket has", fault)
	}
	says := map[seaweed.Fault]string{seaweed.Forbidden: "refuses the request", seaweed.Down: "does not answer", seaweed.Full: "is full"}
	r := o.awaitReport(o.topic, 1, "the reason for the backlog", func(r tiering.Report) bool {
		return r.OverdueMs > 0 && strings.Contains(r.Detail, says[fault])
	})
	if r.LocalStart != 0 || r.TieredEnd != 0 {
		o.T.Errorf("%s: segments have gone without the bucket: %+v", fault, r)
	}

	o.bucket.SetFault(seaweed.None)
	o.catchUp(ctx, 0)
	for partition, end := range o.written {
		o.awaitReport(o.topic, int32(partition), "the end of the backlog", func(r tiering.Report) bool { return r.TieredEnd == end })
	}
}
