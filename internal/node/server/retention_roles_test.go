package server

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func TestABrokersOwnRetentionCountsOnlyWhereItLeads(t *testing.T) {
	t.Parallel()
	s := startSide(t, testClusterID, rig.Spec{Settings: []string{"log.retention.ms=-1", "log.retention.check.interval.ms=20"}}, 2, nil)
	s.create("followed", []int32{0, 1}, nil)
	s.create("led", []int32{1, 0}, nil)
	s.write("followed", 1, 10, "kept")
	s.logOf(1, "followed") // the follower knows that the records are committed
	done, err := s.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1")}}, 1)
	s.must(err)
	s.must(done[0].Err)

	// Between the first deletion and the last, broker 1 has applied retention to all its logs.
	for _, end := range []int64{10, 20, 30} {
		s.write("led", 1, 10, "deleted")
		testkit.Await(t, "the leader's retention", func(ctx context.Context) error {
			l, err := s.readReplica(ctx, 1, "led")
			if err == nil && l.start != end {
				err = fmt.Errorf("its log starts at %d", l.start)
			}
			return err
		})
	}
	if l := s.logOf(1, "followed"); l.start != 0 || l.end != 10 {
		t.Errorf("the follower has the offsets %d to %d, want 0 to 10", l.start, l.end)
	}
}
