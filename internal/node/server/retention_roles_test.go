package server

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func (s side) awaitLogStart(broker int, topic string, start int64) {
	s.t.Helper()
	testkit.Await(s.t, "the retention of "+topic, func(ctx context.Context) error {
		l, err := s.readReplica(ctx, broker, topic)
		if err == nil && l.start != start {
			err = fmt.Errorf("its log starts at %d", l.start)
		}
		return err
	})
}

func (s side) awaitDifferences(broker int, want ...strayreport.Difference) {
	s.t.Helper()
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.UnknownTags.Set(strayreport.DifferencesTag, nil)
	askUntil(s.cluster, broker, req, func(resp *kmsg.DescribeLogDirsResponse) bool {
		field, _ := apis.FindTag(&resp.UnknownTags, strayreport.DifferencesTag)
		got, _ := strayreport.ParseDifferences(field)
		return slices.Equal(got, want)
	})
}

func TestABrokerDeletesNothingByADefaultThatTheMajorityDoesNotHave(t *testing.T) {
	t.Parallel()
	s := startSide(t, testClusterID, rig.Spec{Settings: []string{"log.retention.check.interval.ms=20", "log.retention.hours=-1"}}, 3, nil)
	s.stop(1)
	s.cluster.set = []string{"log.retention.ms=1"}
	s.start(1)
	s.awaitMetadata(0, 3, 0)
	s.create("followed", []int32{0, 1}, nil)
	s.create("led", []int32{1, 0}, nil)
	s.create("own", []int32{1}, map[string]string{"retention.ms": "1"})
	for _, topic := range []string{"followed", "led"} {
		s.write(topic, 1, 10, "kept")
		s.logOf(1, topic) // the broker knows that the records are committed
	}

	// Between the first deletion and the last, broker 1 has applied retention to all its logs.
	for _, end := range []int64{10, 20, 30} {
		s.write("own", 1, 10, "deleted")
		s.awaitLogStart(1, "own", end)
	}
	for _, topic := range []string{"followed", "led"} {
		if l := s.logOf(1, topic); l.start != 0 || l.end != 10 {
			t.Errorf("%s has the offsets %d to %d, want 0 to 10", topic, l.start, l.end)
		}
	}
	s.awaitDifferences(1, strayreport.Difference{Setting: "log.retention.ms", Value: "1", Majority: "-1"})
	s.awaitDifferences(0)
	for id := range 2 {
		awaitSeries(t, s.nodes[id].out.find(t, `admin +(http://[^/]+)`), fmt.Sprint("tidemark_broker_differing_settings ", id))
	}

	done, err := s.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1")}}, 2)
	s.must(err)
	s.must(done[0].Err)
	s.awaitLogStart(1, "led", 10)
	s.awaitDifferences(0, strayreport.Difference{Setting: "log.retention.ms", Value: "-1", Majority: "1"})
	if l := s.logOf(1, "followed"); l.start != 0 {
		t.Errorf("the follower starts at %d, although its leader keeps everything", l.start)
	}
}
