package diff

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// compareCodecs checks that both brokers take the same kinds of compression. Kafka reads a batch with
// its consumer's decoder, so what it takes is what Java consumers can read. The codes differ: Kafka
// refuses with UNKNOWN_SERVER_ERROR.
func (b *both) compareCodecs(t *testing.T) {
	for _, s := range []*side{b.ours, b.kafka} {
		s.begin(b.unique + "-codecs-")
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Version = 7
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: s.topic("t"), NumPartitions: 1, ReplicationFactor: 1}}
		s.answer(create)
		for _, odd := range testkit.OddBatches(t, baseMs) {
			req := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: s.topic("t"), Partitions: []kmsg.ProduceRequestTopicPartition{{Records: odd.Bytes}}},
			}}
			resp, ok := s.do(req).(*kmsg.ProduceResponse)
			if !ok {
				t.Fatalf("%s ends the connection after %s", s.name, odd.Name)
			}
			if code := resp.Topics[0].Partitions[0].ErrorCode; (code == 0) != odd.Portable {
				t.Errorf("%s answers %d to %s", s.name, code, odd.Name)
			}
		}
	}
}
