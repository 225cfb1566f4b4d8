package replica

import (
	"context"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestProposalsShareRequests makes 10,000 proposals, two for each partition, while the
// controller is busy with the first. Each gets its own answer.
func TestProposalsShareRequests(t *testing.T) {
	const proposals = 10_000
	busy, requests := make(chan struct{}), 0
	s := &isrSender{epoch: func() int64 { return 1 }, send: func(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
		<-busy
		requests++
		resp := kmsg.NewPtrAlterPartitionResponse()
		for _, rt := range req.(*kmsg.AlterPartitionRequest).Topics {
			topic := kmsg.AlterPartitionResponseTopic{TopidID: rt.TopicID}
			for _, p := range rt.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.AlterPartitionResponseTopicPartition{Partition: p.Partition, PartitionEpoch: p.PartitionEpoch + 1})
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil
	}}
	var answered sync.WaitGroup
	answered.Add(proposals)
	for i := range int32(proposals) {
		tp := types.TopicIDPartition{TopicID: types.UUID{byte(i % 2)}, Partition: i / 4}
		s.AlterPartition(tp, partition.AlterPartition{Token: int64(i), PartitionEpoch: i}, func(res partition.AlterResult) {
			defer answered.Done()
			if res.Code != kerrors.None || res.Token != int64(i) || res.PartitionEpoch != i+1 {
				t.Errorf("proposal %d got %+v", i, res)
			}
		})
	}
	close(busy)
	answered.Wait()
	if most := proposals/MaxPartitionsPerRequest + 3; requests > most {
		t.Errorf("%d requests, want at most %d", requests, most)
	}
}
