package server

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestFollowerCopiesMissingSegmentsAgain(t *testing.T) {
	t.Parallel()
	s := startWithBucket(t, "gaps", 2)
	removed := map[string]int{"first": 0, "middle": 2}
	for topic := range removed {
		s.create(topic, []int32{0, 1}, map[string]string{"internal.segment.bytes": "3000"})
		s.fill(topic, 12)
	}
	s.stop(1)
	for topic, i := range removed {
		dir := "/data/" + topic + "-0/"
		names, err := s.disks[1].List(dir)
		s.must(err)
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, segment.LogSuffix) })
		s.must(s.disks[1].Remove(dir + names[i]))
	}
	s.start(1)
	for topic := range removed {
		s.nodes[1].logs.find(t, `records are missing in a log.* partition=(`+topic+`-0)`)
		s.awaitPartition(0, topic, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 2 })
		want := s.logOf(0, topic).batches
		testkit.Await(t, "the follower to have all records of "+topic, func(ctx context.Context) error {
			got, err := s.readReplica(ctx, 1, topic)
			if err == nil && (len(want) != 12 || !reflect.DeepEqual(got.batches, want)) {
				err = fmt.Errorf("it has %d batches, and the leader %d", len(got.batches), len(want))
			}
			return err
		})
	}
}
