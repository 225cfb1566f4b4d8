package server

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// historyWith returns a broker's events as summaryOfEvent writes them, and an error unless want is among them.
func (s side) historyWith(ctx context.Context, broker int, q history.Query, want ...string) (got []string, err error) {
	q.Events = true
	resp, err := q.Request().RequestWith(ctx, s.kafka.Broker(broker))
	if err != nil {
		return nil, err
	}
	a, err := history.In(resp)
	for _, e := range a.Events {
		got = append(got, summaryOfEvent(&e))
	}
	if err == nil && slices.ContainsFunc(want, func(line string) bool { return !slices.Contains(got, line) }) {
		err = fmt.Errorf("it has %q", got)
	}
	return got, err
}

func (s side) awaitHistory(broker int, q history.Query, want ...string) (got []string) {
	s.t.Helper()
	testkit.Await(s.t, fmt.Sprintf("%q in the history", want), func(ctx context.Context) (err error) {
		got, err = s.historyWith(ctx, broker, q, want...)
		return err
	})
	return got
}

func summaryOfEvent(e *history.Event) string {
	words := []string{string(e.Kind), e.Group}
	if e.Node != nil {
		words = append(words, fmt.Sprint(*e.Node))
	}
	for _, t := range e.Topics {
		words = append(words, t.Name)
		for _, p := range t.Partitions {
			if p.Offsets != nil {
				words = append(words, fmt.Sprintf("%d..%d", p.Offsets.From, p.Offsets.To))
			}
			for _, l := range p.Logs {
				words = append(words, fmt.Sprint("end=", l.End))
			}
		}
	}
	return strings.Join(strings.Fields(strings.Join(append(words, e.Text), " ")), " ")
}

func TestTheHistoryHasAnUncleanElectionAndItsCost(t *testing.T) {
	t.Parallel()
	s := startSide(t, testClusterID, rig.Spec{}, 3, nil)
	s.create("t", []int32{1, 2}, map[string]string{"min.insync.replicas": "1"})
	s.stop(2)
	s.write("t", 1, 5, "lost")
	end := s.logOf(1, "t").end
	testkit.Await(t, "a sign of life", func(context.Context) error {
		line, err := checkpoint.ReadFile(s.disks[1], "/data/history-alive", 1024)
		if err == nil && len(line) == 0 {
			return io.EOF
		}
		return err
	})
	killed := s.copyDisk(1)
	s.stop(1)
	s.disks[1] = killed
	s.start(2)
	testkit.Await(t, "an unclean election", func(ctx context.Context) error {
		_, _ = s.kafka.Broker(0).Request(ctx, &kmsg.ElectLeadersRequest{
			ElectionType: 1, TimeoutMillis: 10_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "t", Partitions: []int32{0}}},
		})
		_, _, err := s.report(ctx, "t", 0)
		return err
	})
	s.start(1)
	s.awaitHistory(2, history.Query{}, "stopped 2", "unclean_election t end=0")
	s.awaitHistory(2, history.Query{Controller: new(int32(0))}, "fenced 1", "unclean_election t")
	s.awaitHistory(1, history.Query{}, "crashed 1", fmt.Sprintf("lost 1 t 0..%d end=%[1]d %s", end, history.AfterUncleanElection))
}

func TestTheHistoryOutlastsARestart(t *testing.T) {
	t.Parallel()
	s := startSide(t, testClusterID, rig.Spec{Settings: []string{
		"log.retention.check.interval.ms=50", "group.initial.rebalance.delay.ms=0",
	}}, 1, nil)
	s.create("t", []int32{0}, nil)
	s.write("t", 1, 5, "old")
	end := s.logOf(0, "t").end
	member := testkit.ClientOf(t, s.clientAddr(0), kgo.ConsumerGroup("members"), kgo.ConsumeTopics("t"))
	s.awaitHistory(0, history.Query{}, "rebalanced members")
	member.Close()
	const reset = "offsets_reset g t 4..1"
	testkit.Await(t, reset, func(ctx context.Context) error {
		for _, offset := range []int64{2, 4, 1} {
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, offset, -1)
			if err := s.admin.CommitAllOffsets(ctx, "g", offsets); err != nil {
				return err
			}
		}
		_, err := s.historyWith(ctx, 0, history.Query{}, reset)
		return err
	})
	s.set("t", "retention.ms", "1")
	want := []string{"topic_created t", reset, fmt.Sprintf("records_deleted t 0..%d %s", end, history.ByRetention)}
	s.awaitHistory(0, history.Query{}, want...)

	s.stop(0)
	s.start(0)
	all := strings.Join(s.awaitHistory(0, history.Query{}, want...), "\n")
	if strings.Count(all, want[0]) != 1 || strings.Contains(all, "2..4") || strings.Contains(all, "crashed") {
		t.Errorf("the history has\n%s", all)
	}
	describe := &kmsg.DescribeGroupsRequest{Groups: []string{"members"}}
	describe.UnknownTags.Set(groupreport.RebalancesTag, nil)
	askUntil(s.cluster, 0, describe, func(resp *kmsg.DescribeGroupsResponse) bool {
		told, _ := apis.FindTag(&resp.Groups[0].UnknownTags, groupreport.RebalancesTag)
		return strings.Contains(string(told), `"cause":"joined"`)
	})
}

func TestTheHistoryHidesAForbiddenTopic(t *testing.T) {
	t.Parallel()
	n := startNodeOn(t, vfs.NewMem(), "/d", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
	defer n.end(t)
	cl := testkit.ClientOf(t, n.out.find(t, `clients +(\S+)`))
	admin := kadm.NewClient(cl)
	_, createErr := admin.CreateTopics(t.Context(), 1, 1, nil, "open", "hidden")
	deny := kadm.NewACLs().Topics("hidden").Deny("User:ANONYMOUS").Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := admin.CreateACLs(t.Context(), deny); err != nil || createErr != nil {
		t.Fatal(createErr, err)
	}
	q := history.Query{Events: true}
	testkit.Await(t, "only the open topic", func(ctx context.Context) error {
		resp, err := q.Request().RequestWith(ctx, cl.SeedBrokers()[0])
		if err != nil {
			return err
		}
		told, _ := apis.FindTag(&resp.UnknownTags, history.Tag)
		if text := string(told); !strings.Contains(text, `"open"`) || strings.Contains(text, `"name":"hidden"`) {
			return fmt.Errorf("the history is %s", text)
		}
		return nil
	})
}
