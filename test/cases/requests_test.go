package cases

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// createTopic creates a topic with pairs of keys and values, and waits until it has leaders.
func createTopic(t *testing.T, b broker, name string, partitions int, configs ...string) {
	t.Helper()
	var settings []string
	for pair := range slices.Chunk(configs, 2) {
		settings = append(settings, strings.Join(pair, "="))
	}
	testkit.CreateTopic(t, testkit.ClientOf(t, b.Bootstrap()), name, int32(partitions), settings...)
}

// produce sends one batch to partition 0 and returns the response for that partition.
func produce(t *testing.T, c *testkit.RawConn, version int16, topic string, batch []byte) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	resp := testkit.Do(c, produceRequest(version, -1, topic, batch), kmsg.NewPtrProduceResponse())
	return resp.Topics[0].Partitions[0]
}

func produceRequest(version, acks int16, topic string, batch []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = version, acks, 10000
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Records = batch
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return req
}

// rec is one record of a hand-built batch.
type rec struct {
	ts    int64
	value string
}

// batch builds one batch. A zero timestamp means now.
func batch(t *testing.T, o record.BuilderOptions, recs ...rec) []byte {
	t.Helper()
	bld := record.NewBuilder(o)
	for _, r := range recs {
		if r.ts == 0 {
			r.ts = time.Now().UnixMilli()
		}
		bld.Append(r.ts, nil, []byte(r.value))
	}
	b, err := bld.Build()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// plain returns the options for a batch without a producer id.
func plain() record.BuilderOptions {
	return record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch}
}

// idempotent returns the options for a batch of an idempotent producer.
func idempotent(id int64, epoch int16, seq int32) record.BuilderOptions {
	return record.BuilderOptions{
		LeaderEpoch: record.NoLeaderEpoch, HasProducer: true, ProducerID: id, ProducerEpoch: epoch, BaseSequence: seq,
	}
}

// produceOne appends n one-record batches.
func produceOne(t *testing.T, c *testkit.RawConn, topic string, n int) {
	t.Helper()
	for range n {
		wantCode(t, "produce to "+topic, produce(t, c, 9, topic, batch(t, plain(), rec{value: "v"})).ErrorCode, 0)
	}
}

func listOffset(t *testing.T, c *testkit.RawConn, version int16, topic string, partition int32, ts int64) kmsg.ListOffsetsResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = version
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewListOffsetsRequestTopicPartition()
	rp.Partition, rp.Timestamp = partition, ts
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	resp := testkit.Do(c, req, kmsg.NewPtrListOffsetsResponse())
	return resp.Topics[0].Partitions[0]
}

func endOffset(t *testing.T, c *testkit.RawConn, topic string) int64 {
	t.Helper()
	p := listOffset(t, c, 4, topic, 0, -1)
	wantCode(t, "end of "+topic, p.ErrorCode, 0)
	return p.Offset
}

func startOffset(t *testing.T, c *testkit.RawConn, topic string) int64 {
	t.Helper()
	p := listOffset(t, c, 4, topic, 0, -2)
	wantCode(t, "start of "+topic, p.ErrorCode, 0)
	return p.Offset
}

// fetchRequest returns a request for partition 0 of a topic, without a fetch session.
func fetchRequest(topic string, offset int64, maxWaitMs int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 12, maxWaitMs, 1, 10<<20
	req.SessionEpoch = -1
	if topic != "" {
		rt := kmsg.NewFetchRequestTopic()
		rt.Topic = topic
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.FetchOffset, rp.PartitionMaxBytes = offset, 10<<20
		rt.Partitions = append(rt.Partitions, rp)
		req.Topics = append(req.Topics, rt)
	}
	return req
}

func fetch(t *testing.T, c *testkit.RawConn, topic string, offset int64, maxWaitMs int32) kmsg.FetchResponseTopicPartition {
	t.Helper()
	resp := testkit.Do(c, fetchRequest(topic, offset, maxWaitMs), kmsg.NewPtrFetchResponse())
	wantCode(t, "fetch", resp.ErrorCode, 0)
	return resp.Topics[0].Partitions[0]
}

func producerID(t *testing.T, c *testkit.RawConn) int64 {
	t.Helper()
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version, req.ProducerID, req.ProducerEpoch = 4, -1, -1
	resp := testkit.Do(c, req, kmsg.NewPtrInitProducerIDResponse())
	for deadline := time.Now().Add(time.Minute); resp.ErrorCode == 14 && time.Now().Before(deadline); { // no block of ids yet
		time.Sleep(20 * time.Millisecond)
		resp = testkit.Do(c, req, kmsg.NewPtrInitProducerIDResponse())
	}
	wantCode(t, "InitProducerId", resp.ErrorCode, 0)
	wantCode(t, "epoch of a new producer id", resp.ProducerEpoch, 0)
	return resp.ProducerID
}

// wantCode compares two error codes and prints their names if they differ.
func wantCode(t *testing.T, what string, got, want int16) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, kerr.TypedErrorForCode(got), kerr.TypedErrorForCode(want))
	}
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
