package faults

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// patientFetch waits for a record longer than a test waits for a response.
func patientFetch(topic string, partitions int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes = 12, 60_000, 1, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic}}
	for i := range partitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = i, 1<<20
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return req
}

func oneRecord(topic string) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: seedBatch()}}},
	}}
}

// fetchedBytes reads the response to a Fetch, which must have no error, and returns the size of
// its records.
func fetchedBytes(t *testing.T, c *testkit.RawConn, correlationID int32) (n int) {
	t.Helper()
	for _, topic := range testkit.Read(c, correlationID, &kmsg.FetchResponse{Version: 12}).Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				t.Fatalf("%s-%d: error %d", topic.Topic, p.Partition, p.ErrorCode)
			}
			n += len(p.RecordBatches)
		}
	}
	return n
}

// TestWaitingFetchesOfAConnectionAreBounded: a connection must not have a hundred wide Fetches in
// memory. The first ones wait, and get the record that is sent last. Those above the limit are
// answered without it.
func TestWaitingFetchesOfAConnectionAreBounded(t *testing.T) {
	s := testkit.StartServer(t, "")
	newTopic(t, s.Bootstrap(), "wide", 50)
	c := testkit.Dial(t, s.Bootstrap())
	var fetches []int32
	for range 60 {
		fetches = append(fetches, c.Send(patientFetch("wide", 50)))
	}
	c.Send(oneRecord("wide"))
	waited := 0
	for _, id := range fetches {
		if fetchedBytes(t, c, id) > 0 {
			waited++
		}
	}
	if waited < 40 || waited > 50 {
		t.Errorf("%d Fetches of 50 partitions waited together, want up to 2,500 partitions", waited)
	}
}

// TestWaitingFetchIsChargedForItsPartitionsOnly: decoding this Fetch takes more memory than a
// connection may have. If the wait kept it, the Produce would not be read, and a few such
// requests would keep out the large requests of all clients.
func TestWaitingFetchIsChargedForItsPartitionsOnly(t *testing.T) {
	s := testkit.StartServer(t, "")
	newTopic(t, s.Bootstrap(), "busy", 1)
	c := testkit.Dial(t, s.Bootstrap())
	padded := patientFetch("busy", 1)
	padded.Topics = append(padded.Topics, make([]kmsg.FetchRequestTopic, 900_000)...)
	fetch := c.Send(padded)
	c.Send(oneRecord("busy"))
	if fetchedBytes(t, c, fetch) == 0 {
		t.Error("the Fetch ended without the record")
	}
}
