package server

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// brittle is a connection that is reset after some bytes.
type brittle struct {
	net.Conn
	left atomic.Int64
}

func (c *brittle) use(n int, err error) (int, error) {
	if c.left.Add(-int64(n)) < 0 {
		c.Conn.(*net.TCPConn).SetLinger(0)
		c.Close()
	}
	return n, err
}

func (c *brittle) Read(p []byte) (int, error)  { return c.use(c.Conn.Read(p)) }
func (c *brittle) Write(p []byte) (int, error) { return c.use(c.Conn.Write(p)) }

// TestN6_ConnectionsAreResetAllTheTime is fault scenario N6. A producer and the consumer of
// a group get on, although each of their connections lives for a few requests only. Nothing
// is lost, doubled or out of order.
func TestN6_ConnectionsAreResetAllTheTime(t *testing.T) {
	const records = 2000
	n := startNode(t, t.TempDir())
	defer n.end(t)
	addr := n.out.find(t, `clients +(\S+)`)
	oneTopic(t, addr)
	var mu sync.Mutex
	rng, resets := rand.New(rand.NewPCG(testkit.Seed(t), 6)), 0
	dial := func(ctx context.Context, network, host string) (net.Conn, error) {
		c, err := (&net.Dialer{}).DialContext(ctx, network, host)
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		resets++
		b := &brittle{Conn: c}
		b.left.Store(2000 + rng.Int64N(20_000))
		return b, nil
	}
	client := func(opts ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.Dialer(dial), kgo.AlwaysRetryEOF(),
			kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }), kgo.MetadataMinAge(10*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	producer := client(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchMaxBytes(2000), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range records {
		producer.Produce(ctx, kgo.StringRecord(fmt.Sprintf("%0100d", i)), func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("record %d: %v", i, err)
			}
		})
	}
	consumer := client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxBytes(10_000))
	for next := 0; next < records; {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d of %d records after %d connections", next, records, resets)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if got, err := strconv.Atoi(string(r.Value)); err != nil || got != next || r.Offset != int64(next) {
				t.Fatalf("offset %d has record %d, want %d", r.Offset, got, next)
			}
			next++
		})
	}
	mu.Lock()
	defer mu.Unlock()
	if resets < 20 {
		t.Errorf("only %d connections were needed", resets)
	}
}

// TestN9_LateRequests is fault scenario N9. A producer gives its connection up and sends its
// batches again on another one. What was still on its way on the first one then arrives, and
// has no second effect.
func TestN9_LateRequests(t *testing.T) {
	n := startNode(t, t.TempDir())
	defer n.end(t)
	addr := n.out.find(t, `clients +(\S+)`)
	oneTopic(t, addr)
	fast, slow := testkit.Dial(t, addr), testkit.Dial(t, addr)
	id := testkit.Do(fast, kmsg.NewPtrInitProducerIDRequest(), kmsg.NewPtrInitProducerIDResponse())
	send := func(c *testkit.RawConn, sequence int32) int64 {
		b := record.NewBuilder(record.BuilderOptions{HasProducer: true, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, BaseSequence: sequence, LeaderEpoch: record.NoLeaderEpoch})
		b.Append(time.Now().UnixMilli(), nil, fmt.Appendf(nil, "%d", sequence))
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		req := kmsg.NewPtrProduceRequest()
		req.SetVersion(9)
		req.Acks, req.TimeoutMillis = -1, 10_000
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
		resp := kmsg.NewPtrProduceResponse()
		resp.SetVersion(9)
		p := testkit.Do(c, req, resp).Topics[0].Partitions[0]
		if p.ErrorCode != 0 {
			t.Fatalf("batch %d: error %d", sequence, p.ErrorCode)
		}
		return p.BaseOffset
	}
	for i := range int32(4) {
		send(fast, i)
	}
	for _, i := range []int32{2, 0, 3, 1} { // as the delays have it
		if at := send(slow, i); at != int64(i) {
			t.Errorf("the late batch %d is at offset %d", i, at)
		}
	}
	if at := send(fast, 4); at != 4 {
		t.Errorf("the next batch is at offset %d, want 4", at)
	}
}

func TestFetchEndsWhenItsClientLeaves(t *testing.T) {
	n := startNode(t, t.TempDir())
	defer n.end(t)
	addr, admin := n.out.find(t, `clients +(\S+)`), n.out.find(t, `admin +(http://[^/]+)`)
	oneTopic(t, addr)
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.MinBytes = 11, -1, 1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	c := testkit.Dial(t, addr)
	testkit.Until(t, "the partition to be served", func() bool { // a Fetch with an error would not wait
		return testkit.Do(c, req, &kmsg.FetchResponse{Version: req.Version}).Topics[0].Partitions[0].ErrorCode == 0
	})
	req.MaxWaitMillis = 3_600_000
	c.Send(req)
	awaitSeries(t, admin, `tidemark_purgatory_operations{kind="fetch"} 1`)
	c.C.Close()
	awaitSeries(t, admin, `tidemark_purgatory_operations{kind="fetch"} 0`)
	awaitSeries(t, admin, `tidemark_requests_in_flight{server="broker"} 0`)
}
