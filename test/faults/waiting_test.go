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

// TestWideFetchesDoNotWaitInRows: with a fetch session, a request of 50 bytes can wait for
// thousands of partitions. A connection must not have a hundred of those in memory.
func TestWideFetchesDoNotWaitInRows(t *testing.T) {
	s := testkit.StartServer(t, "")
	newTopic(t, s.Bootstrap(), "busy", 1)
	newTopic(t, s.Bootstrap(), "idle", 20)
	c := testkit.Dial(t, s.Bootstrap())
	first, second := c.Send(patientFetch("busy", 1)), c.Send(patientFetch("idle", 20))
	c.Send(oneRecord("busy"))
	testkit.Read(c, first, &kmsg.FetchResponse{Version: 12})
	testkit.Read(c, second, &kmsg.FetchResponse{Version: 12})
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
	testkit.Read(c, fetch, &kmsg.FetchResponse{Version: 12})
}
