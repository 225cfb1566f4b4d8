package server

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// writeTwoDaysOld returns the offset after that record.
func (s side) writeTwoDaysOld(topic string) (end int64) {
	s.t.Helper()
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(time.Now().Add(-48*time.Hour).UnixMilli(), nil, []byte("old"))
	batch, _ := b.Build()
	testkit.Await(s.t, "an old batch in "+topic, func(context.Context) error {
		answer := s.send(s.leaderOf(topic), topic, batch)
		end = answer.BaseOffset + 1
		return errorIn(answer.ErrorCode, nil)
	})
	return end
}

func TestAReturningBrokerRemovesOnlyTheStraysThatAnotherReplicaHas(t *testing.T) {
	testkit.WithoutRace(t, "its nodes would miss their heartbeats")
	t.Parallel()
	s := startWithBucket(t, "strays", 2)
	needless := []string{"moved", "partly-expired"}
	needed := []string{"anew", "lost", "nothing-to-compare", "shortened"}
	oldEnd := map[string]int64{}
	for _, topic := range slices.Concat(needless, needed) {
		s.create(topic, []int32{0, 1}, smallSegments)
		oldEnd[topic] = s.writeTwoDaysOld(topic)
		if topic != "nothing-to-compare" {
			s.fill(topic, 12)
		}
		s.awaitSameLog(1, topic, s.logOf(0, topic))
	}
	s.stop(1)
	askUntil(s.cluster, 0, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool { return len(r.Brokers) == 1 })
	s.reconnect()
	for _, topic := range slices.Concat(needless, needed) {
		s.moveTo(topic, 0)
	}
	s.deleteBelow("shortened", 45) // from outside, a loss looks the same
	for _, topic := range []string{"partly-expired", "nothing-to-compare"} {
		s.deleteBelow(topic, oldEnd[topic])
		s.set(topic, "retention.ms", "86400000")
	}
	_, err := s.admin.DeleteTopics(t.Context(), "anew")
	s.must(err)
	s.stop(0)
	s.freeLog(0, "lost", 2, 2)
	s.start(0)
	s.create("anew", []int32{0}, smallSegments)
	s.fill("anew", 12)
	s.start(1)
	for _, topic := range slices.Concat(needless, needed) {
		s.nodes[1].logs.find(t, `(removed a stray|a stray directory stays).*`+topic+"-0")
	}
	if left := s.straysOn(1); !slices.EqualFunc(left, needed, strings.HasPrefix) {
		t.Errorf("the strays are %v, want those of %v", left, needed)
	}
}
