package load

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Shape describes batches: the size of each value and of each batch before compression,
// and the codec.
type Shape struct {
	RecordBytes int
	BatchBytes  int
	Codec       record.Codec
	Keys        int // number of different keys; 0: the records have none
}

// Batch is a record batch that was built before the measurement.
type Batch struct {
	Bytes   []byte
	Records int
	// PlainBytes is the size before compression.
	PlainBytes int
}

// words are the text of the values. They compress about as well as log lines.
const words = "the quick brown fox jumps over a lazy dog while 0123456789 sensors report degrees and watts "

// overhead is the most bytes that a record needs besides its value: its length,
// attributes, two deltas, no key, the length of the value, no headers.
const overhead = 12

// Build builds a batch. The same seed gives the same bytes.
func Build(s Shape, seed uint64) (Batch, error) {
	rng := rand.New(rand.NewPCG(seed, 1))
	b := record.NewBuilder(record.BuilderOptions{Codec: s.Codec, LeaderEpoch: record.NoLeaderEpoch})
	now := time.Now().UnixMilli()
	n := 0
	value := make([]byte, s.RecordBytes)
	for n == 0 || b.SizeBytes()+s.RecordBytes+overhead <= s.BatchBytes {
		for i := 0; i < len(value); {
			at := rng.IntN(len(words))
			i += copy(value[i:], words[at:min(len(words), at+12)])
		}
		var key []byte
		if s.Keys > 0 {
			key = fmt.Appendf(nil, "key-%09d", rng.IntN(s.Keys))
		}
		b.Append(now, key, value)
		n++
	}
	plain := b.SizeBytes()
	raw, err := b.Build()
	if err != nil {
		return Batch{}, fmt.Errorf("build a batch: %w", err)
	}
	return Batch{Bytes: raw, Records: n, PlainBytes: plain}, nil
}

// produceVersion is the newest version that names topics and that every peer here
// supports.
const produceVersion = 9

// Acks is what the Produce requests of this package ask for. Set it before the first load.
var Acks int16 = -1

// ProduceFrame returns a Produce request with one batch for one partition.
func ProduceFrame(topic string, partition int32, batch []byte) []byte {
	return Frame(produceRequest(topic, []int32{partition}, batch))
}

// produceRequest returns a request that writes the same batch to each of the partitions.
func produceRequest(topic string, partitions []int32, batch []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.SetVersion(produceVersion)
	req.Acks = Acks
	req.TimeoutMillis = 60_000
	t := kmsg.NewProduceRequestTopic()
	t.Topic = topic
	for _, id := range partitions {
		p := kmsg.NewProduceRequestTopicPartition()
		p.Partition, p.Records = id, batch
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// checkProduced returns an error if a response contains one.
func checkProduced(b []byte) error {
	resp := kmsg.NewPtrProduceResponse()
	resp.SetVersion(produceVersion)
	if err := Decode(b, resp); err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return fmt.Errorf("produce to %s-%d: error %d", t.Topic, p.Partition, p.ErrorCode)
			}
		}
	}
	return nil
}
