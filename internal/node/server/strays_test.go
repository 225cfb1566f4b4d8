package server

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAReturningBrokerRemovesOnlyTheStraysThatAnotherReplicaHas(t *testing.T) {
	testkit.WithoutRace(t, "its nodes would miss their heartbeats")
	t.Parallel()
	s := startWithBucket(t, "strays", 2)
	for _, topic := range []string{"moved", "shortened", "lost", "anew"} {
		s.create(topic, []int32{0, 1}, smallSegments)
		s.fill(topic, 12)
		s.awaitSameLog(1, topic, s.logOf(0, topic))
	}
	s.stop(1)
	s.reconnect()
	for _, topic := range []string{"moved", "shortened", "lost"} {
		s.moveTo(topic, 0)
	}
	s.deleteBelow("shortened", 45)
	_, err := s.admin.DeleteTopics(t.Context(), "anew")
	s.must(err)
	s.stop(0)
	s.freeLog(0, "lost", 2, 2)
	s.start(0)
	s.create("anew", []int32{0}, smallSegments)
	s.fill("anew", 12)
	s.start(1)
	s.nodes[1].logs.find(t, `(removed a stray).*moved-0`)
	s.nodes[1].logs.find(t, `(removed a stray).*shortened-0`)
	s.nodes[1].logs.find(t, `(a stray directory stays).*lost-0`)
	s.nodes[1].logs.find(t, `(a stray directory stays).*anew-0`)
	if left := s.straysOn(1); len(left) != 2 || !strings.HasPrefix(left[0], "anew-0") || !strings.HasPrefix(left[1], "lost-0") {
		t.Errorf("the strays are %v", left)
	}
}
