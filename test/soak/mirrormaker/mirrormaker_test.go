package mirrormaker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	topic, group   = "orders", "billing"
	perTransaction = 60
)

// TestMoveWhileKafkaRuns copies committed and aborted transactions while MirrorMaker and a new node are killed.
// Then a group moves.
func TestMoveWhileKafkaRuns(t *testing.T) {
	old := testkit.StartKafka(t, "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
	fresh := testkit.Start(t, rig.Spec{Nodes: rig.Combined(3), Settings: []string{"min.insync.replicas=2", "group.initial.rebalance.delay.ms=0"}})
	old.CreateTopic(topic, 3, "retention.ms=123456789")
	producer, written := old.Client(testkit.Superuser, kgo.TransactionalID("shop"), kgo.DefaultProduceTopic(topic)), 0
	write := func(transactions int) {
		for i := range transactions {
			transact(t, producer, written, i%3 != 1)
			if i%3 != 1 {
				written += perTransaction
			}
		}
	}
	write(6)
	mirror := startMirrorMaker(t, old, fresh)
	awaitCopy(t, old, fresh, written)
	write(6)
	mirror.Kill()
	fresh.Kill(1)
	write(6)
	mirror = startMirrorMaker(t, old, fresh)
	awaitCopy(t, old, fresh, written)
	fresh.Up(1)
	write(3)

	// The group stops before the last records.
	consumer := old.Client(testkit.Superuser, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit())
	done := read(t, consumer, func(got []string) bool { return len(got) == written })
	must(t, consumer.CommitUncommittedOffsets(t.Context()))
	consumer.Close()
	write(1)
	all := awaitCopy(t, old, fresh, written)
	testkit.Await(t, "the group's offsets", func(ctx context.Context) error {
		offsets, err := fresh.Admin().FetchOffsets(ctx, group)
		if err == nil && len(offsets[topic]) < 3 {
			err = fmt.Errorf("it has %v", offsets)
		}
		return err
	})
	mirror.Terminate()

	due := slices.DeleteFunc(all, func(r string) bool { return slices.Contains(done, r) })
	consumer = fresh.Client(testkit.Superuser, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	got := read(t, consumer, func(got []string) bool {
		return !slices.ContainsFunc(due, func(r string) bool { return !slices.Contains(got, r) })
	})
	if t.Logf("checked: the group had %d of %d records left, and read %d", len(due), written, len(got)); len(due) == 0 || len(got) == written {
		t.Error("the group has not gone on from where it was")
	}
	settings, err := fresh.Admin().DescribeTopicConfigs(t.Context(), topic)
	must(t, err)
	if !slices.ContainsFunc(settings[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "123456789" }) {
		t.Errorf("the topic has lost its retention: %+v", settings)
	}
	if topics, err := old.Admin().ListTopics(t.Context()); err != nil || len(topics) != 1 {
		t.Errorf("the old cluster has the topics %v, %v", topics.Names(), err)
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func transact(t *testing.T, cl *kgo.Client, first int, commit bool) {
	t.Helper()
	var records []*kgo.Record
	for i := range perTransaction {
		records = append(records, &kgo.Record{
			Key: fmt.Append(nil, i), Value: fmt.Append(nil, first+i, commit), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("t")}},
		})
	}
	must(t, cl.BeginTransaction(), cl.ProduceSync(t.Context(), records...).FirstErr(), cl.EndTransaction(t.Context(), kgo.TransactionEndTry(commit)))
}

func startMirrorMaker(t *testing.T, old, fresh *testkit.Cluster) *rig.Process {
	t.Helper()
	text, err := os.ReadFile("testdata/mm2.properties")
	must(t, err)
	settings := strings.NewReplacer(
		"old.example:9092", old.Bootstrap(), "new.example:9092", fresh.Bootstrap(), ":8083", fmt.Sprint(":", testkit.FreePort(t)),
	).Replace(string(text))
	p := &rig.Process{}
	must(t, p.Exec("env", "KAFKA_TOOL_OPTS="+testkit.ToolOpts, "bash", testkit.PeerScript(), "run", "connect-mirror-maker", testkit.WriteProperties(t, settings)))
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("MirrorMaker:\n%s", p.Tail(60))
		}
	})
	return p
}

// read returns all but the offset of each record that it polls until there are enough, by partition and in order.
func read(t *testing.T, cl *kgo.Client, enough func([]string) bool) (got []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	for !enough(got) {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			got = append(got, fmt.Sprintf("%d %s %s %s %d", r.Partition, r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()))
		})
		if ctx.Err() != nil {
			t.Fatalf("only %d records have come", len(got))
		}
	}
	slices.SortStableFunc(got, func(a, b string) int { return int(a[0]) - int(b[0]) })
	return got
}

// awaitCopy waits until both clusters have the same n committed records, and returns them.
func awaitCopy(t *testing.T, old, fresh *testkit.Cluster, n int) []string {
	t.Helper()
	var both [][]string
	for _, c := range []*testkit.Cluster{old, fresh} {
		cl := c.Client(testkit.Superuser, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		both = append(both, read(t, cl, func(got []string) bool { return len(got) >= n }))
		cl.Close()
	}
	if diff := cmp.Diff(both[0], both[1]); diff != "" {
		t.Fatalf("the copy differs (-old +new):\n%s", diff)
	}
	return both[0]
}
