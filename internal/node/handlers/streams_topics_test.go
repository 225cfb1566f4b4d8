package handlers

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The controller refuses a request of more than 10,000 records as a whole, and would do so at every heartbeat.
func TestTheInternalTopicsOfAStreamsGroupAreCreatedInRequestsThatFit(t *testing.T) {
	for _, c := range []struct {
		topics     int
		partitions int32
		want       int
	}{{3, 4, 3}, {150, 4, 100}, {100, 128, 38}, {12, 1000, 4}, {2, 9000, 1}} {
		missing := slices.Repeat([]kmsg.CreateTopicsRequestTopic{{NumPartitions: c.partitions}}, c.topics)
		if got := len(oneAttempt(missing)); got != c.want {
			t.Errorf("of %d topics with %d partitions each, one attempt has %d, want %d", c.topics, c.partitions, got, c.want)
		}
	}
}
