package users

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// node is a broker, and a topic with the name of a client id.
type node struct {
	*testing.T
	addr   string
	client *kgo.Client
	name   string
}

// TestAdmission is for Tidemark alone. Kafka lets each new connection past a producer's quota, and takes a batch that
// follows a refused one.
func TestAdmission(t *testing.T) {
	addr := testkit.StartQuickServer(t).Bootstrap()
	for name, run := range map[string]func(node){
		"new-connections-get-no-records": newConnectionsGetNoRecords,
		"waiting-fetches-get-one-batch":  waitingFetchesGetOneBatch,
		"new-connections-wait-to-write":  newConnectionsWaitToWrite,
		"nothing-is-read-ahead":          nothingIsReadAhead,
		"gap-after-a-refusal":            gapAfterARefusal,
	} {
		t.Run(name, func(t *testing.T) { run(node{t, addr, testkit.ClientOf(t, addr), name}) })
	}
}

func (n node) alterQuota(op kadm.AlterClientQuotaOp) {
	n.Helper()
	results, err := kadm.NewClient(n.client).AlterClientQuotas(n.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &n.name}}, Ops: []kadm.AlterClientQuotaOp{op},
	}})
	if err != nil || results[0].Err != nil {
		n.Fatalf("change %s: %v, %+v", op.Key, err, results)
	}
}

// limit sets a quota of ten bytes a second, so that no debt runs off during a test, and then creates the topic. A broker
// that has the topic has the quota too.
func (n node) limit(key string) {
	n.alterQuota(kadm.AlterClientQuotaOp{Key: key, Value: 10})
	testkit.CreateTopic(n, n.client, n.name, 1)
}

func (n node) dial() *testkit.RawConn {
	c := testkit.Dial(n, n.addr)
	c.ClientID = n.name
	return c
}

func (n node) produceRequest(o record.BuilderOptions, sizeBytes int) *kmsg.ProduceRequest {
	b := record.NewBuilder(o)
	b.Append(1, nil, make([]byte, sizeBytes))
	batch, err := b.Build()
	if err != nil {
		n.Fatal(err)
	}
	topic := kmsg.ProduceRequestTopic{Topic: n.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{topic}}
}

func (n node) large() *kmsg.ProduceRequest { return n.produceRequest(record.BuilderOptions{}, 5000) }

// writeFreely writes a small record as a client without a quota, and returns its offset.
func (n node) writeFreely() int64 {
	req := n.produceRequest(record.BuilderOptions{}, 1)
	return testkit.Do(testkit.Dial(n, n.addr), req, &kmsg.ProduceResponse{}).Topics[0].Partitions[0].BaseOffset
}

func (n node) fetchRequest() *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxWaitMillis = 12, 1, 20_000
	req.Topics = []kmsg.FetchRequestTopic{{Topic: n.name, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	return req
}

func newConnectionsGetNoRecords(n node) {
	n.limit("consumer_byte_rate")
	testkit.Do(n.dial(), n.large(), &kmsg.ProduceResponse{})
	first := testkit.Do(n.dial(), n.fetchRequest(), &kmsg.FetchResponse{})
	if len(first.Topics) != 1 || len(first.Topics[0].Partitions[0].RecordBatches) == 0 {
		n.Fatal("a batch that is larger than the quota of a window is never sent")
	}
	for range 20 {
		req := n.fetchRequest()
		req.SessionEpoch = 0
		resp := testkit.Do(n.dial(), req, &kmsg.FetchResponse{})
		if len(resp.Topics) > 0 || resp.SessionID != 0 || resp.ThrottleMillis == 0 || resp.ThrottleMillis > first.ThrottleMillis {
			n.Fatalf("%d topics, session %d, a pause of %d ms after one of %d ms", len(resp.Topics), resp.SessionID, resp.ThrottleMillis, first.ThrottleMillis)
		}
	}
}

func waitingFetchesGetOneBatch(n node) {
	n.limit("consumer_byte_rate")
	var waiting []*testkit.RawConn
	for range 20 {
		c := n.dial()
		c.Send(n.fetchRequest())
		waiting = append(waiting, c)
	}
	testkit.Do(n.dial(), n.large(), &kmsg.ProduceResponse{})
	served := 0
	for _, c := range waiting {
		served += len(testkit.Read(c, 1, &kmsg.FetchResponse{Version: 12}).Topics)
	}
	if served != 1 {
		n.Errorf("%d fetches get the batch", served)
	}
}

func newConnectionsWaitToWrite(n node) {
	n.limit("producer_byte_rate")
	testkit.Do(n.dial(), n.large(), &kmsg.ProduceResponse{})
	var waiting []*testkit.RawConn
	for range 20 {
		c := n.dial()
		c.Send(n.large())
		waiting = append(waiting, c)
	}
	if offset := n.writeFreely(); offset != 1 {
		n.Fatalf("%d batches were written", offset)
	}
	n.alterQuota(kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Remove: true})
	for _, c := range waiting {
		if p := testkit.Read(c, 1, &kmsg.ProduceResponse{Version: 9}).Topics[0].Partitions[0]; p.ErrorCode != 0 {
			n.Errorf("without the quota, a request that has waited gets %v", kerrors.Code(p.ErrorCode))
		}
	}
}

func nothingIsReadAhead(n node) {
	n.limit("producer_byte_rate")
	c, req := n.dial(), n.produceRequest(record.BuilderOptions{}, 150) // a pause of under 20 s, which holds no other connection
	c.Write(append(c.Frame(req, 1), c.Frame(req, 2)...))
	testkit.Read(c, 1, &kmsg.ProduceResponse{Version: 9})
	if offset := n.writeFreely(); offset != 1 {
		n.Errorf("%d batches were written", offset)
	}
}

func gapAfterARefusal(n node) {
	c, other := n.dial(), n.dial()
	send := func(c *testkit.RawConn, producer int64, sequence int32, want kerrors.Code) {
		n.Helper()
		req := n.produceRequest(record.BuilderOptions{HasProducer: true, ProducerID: producer, BaseSequence: sequence}, 1)
		if got := kerrors.Code(testkit.Do(c, req, &kmsg.ProduceResponse{}).Topics[0].Partitions[0].ErrorCode); got != want {
			n.Fatalf("producer %d, sequence %d: %v, want %v", producer, sequence, got, want)
		}
	}
	const retries, abandons, moves, skips = 1, 2, 3, 4
	send(c, retries, 0, kerrors.UnknownTopicOrPartition)
	send(c, abandons, 1, kerrors.UnknownTopicOrPartition)
	send(c, moves, 0, kerrors.UnknownTopicOrPartition)
	send(c, skips, 1, kerrors.UnknownTopicOrPartition)
	testkit.CreateTopic(n, n.client, n.name, 1)

	// The partition does not know this producer. If it took batch 1, it could never take batch 0.
	send(c, retries, 1, kerrors.NotEnoughReplicas)
	send(c, retries, 2, kerrors.NotEnoughReplicas)
	for sequence := range int32(3) {
		send(c, retries, sequence, kerrors.None)
	}

	send(other, abandons, 0, kerrors.None)
	send(other, abandons, 2, kerrors.OutOfOrderSequenceNumber)
	send(c, abandons, 2, kerrors.NotEnoughReplicas)
	send(c, abandons, 2, kerrors.OutOfOrderSequenceNumber)

	send(other, moves, 0, kerrors.None)
	send(c, moves, 1, kerrors.None)

	send(other, skips, 0, kerrors.None)
	send(c, skips, 3, kerrors.OutOfOrderSequenceNumber)
}
