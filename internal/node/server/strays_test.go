package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// Only an operator deletes a stray directory, whether it has a whole log or batches that recovery has set aside.
func TestStraysStayEvenIfTheLeaderHasAllTheirRecords(t *testing.T) {
	testkit.WithoutRace(t, "its nodes would miss their heartbeats")
	t.Parallel()
	s := startWithBucket(t, "strays", 2)
	topics := []string{"moved", "recovered"}
	for _, topic := range topics {
		s.create(topic, []int32{0, 1}, smallSegments)
		s.fill(topic, 4)
		s.awaitSameLog(1, topic, s.logOf(0, topic))
	}
	s.stop(1)
	askUntil(s.cluster, 0, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool { return len(r.Brokers) == 1 })
	s.reconnect()
	s.moveTo("moved", 0)
	aside := "/data/recovered-0." + strings.Repeat("0", 32) + "-stray"
	s.must(s.disks[1].MkdirAll(aside))
	s.must(checkpoint.WriteFile(s.disks[1], aside+"/"+segment.FileName(0, segment.LogSuffix), s.logOf(0, "recovered").batches[0]))

	s.start(1)
	s.awaitISR("recovered", 2)
	s.fill("recovered", 1) // its high watermark is saved seconds later, so all background work of the start gets its turn
	testkit.Await(t, "the next checkpoint of the high watermarks", func(context.Context) error {
		saved, err := checkpoint.ReadOffsets(s.disks[1], "/data/"+checkpoint.HighWatermarkFile)
		if got := saved[types.TopicPartition{Topic: "recovered"}]; got != 50 {
			return errors.Join(err, fmt.Errorf("it has offset %d", got))
		}
		return nil
	})
	if left := s.straysOn(1); !slices.EqualFunc(left, topics, strings.HasPrefix) {
		t.Errorf("the strays are %v, want those of %v", left, topics)
	}
}
