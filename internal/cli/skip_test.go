package cli

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/extension/beacon"
	"github.com/tidemark-io/tidemark/internal/extension/companion"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/tidemarktest"
)

// skipScene has the topic orders, with the records 0 to 9.
type skipScene struct {
	shell
	adm *kadm.Client
}

func newSkipScene(t *testing.T, bootstrap string) skipScene {
	s := skipScene{shell: shell{t, bootstrap}}
	s.adm = kadm.NewClient(s.client())
	s.run(0, nil, "topic create orders --partitions 1")
	s.run(0, strings.NewReader("0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n"), "produce orders")
	return s
}

func (s skipScene) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.bootstrap))...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(cl.Close)
	return cl
}

func (s skipScene) commit(group string, offset int64, metadata string) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "orders", At: offset, LeaderEpoch: -1, Metadata: metadata})
	if err := s.adm.CommitAllOffsets(s.t.Context(), group, offsets); err != nil {
		s.t.Fatal(err)
	}
}

func (s skipScene) wantsOffset(group string, want int64) (metadata string) {
	s.t.Helper()
	offsets, err := s.adm.FetchOffsets(s.t.Context(), group)
	got, _ := offsets.Lookup("orders", 0)
	if err != nil || got.At != want {
		s.t.Errorf("group %s is at %d, want %d: %v", group, got.At, want, err)
	}
	return got.Metadata
}

// join starts a member that commits nothing, in a group at an offset.
func (s skipScene) join(group string, offset int64) *kgo.Client {
	s.commit(group, offset, "")
	cl := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	s.comesTo(0, "group members "+group, "stable")
	return cl
}

// report writes what a reporter would: the records below effect are done, and that one keeps failing.
func (s skipScene) report(group string, member *kgo.Client, effect int64) {
	id, _ := member.GroupMetadata()
	report := beacon.Beacon{Position: 10, Effect: effect, OldestOffset: effect, Running: 1, Attempts: 14, LastError: "no such customer", By: companion.MemberHash(id)}
	s.commit(companion.Of(group), effect, beacon.Encode(report, beacon.DefaultLimit))
}

func TestGroupSkip(t *testing.T) {
	t.Parallel()
	node := tidemarktest.Start(t, tidemarktest.Options{})
	s := newSkipScene(t, node.BootstrapServers())
	run := func(name string, test func(t *testing.T, s skipScene)) {
		t.Run(name, func(t *testing.T) { test(t, skipScene{shell{t, s.bootstrap}, s.adm}) })
	}
	run("passes one record once, and only if it is confirmed", func(_ *testing.T, s skipScene) {
		s.join("billing", 3)
		s.says(4, "", "group skip billing orders/0:5 --yes", "offsets 3 to 4", "group reset billing --topic orders:0 --to 5 --live")
		s.says(4, "", "group skip billing orders/0:1 --yes", "already past")
		s.says(1, "", "group skip billing orders/0:10 --yes", "no record at offset 10")
		s.says(1, "", "group skip billing orders:3 --yes", "TOPIC/PARTITION:OFFSET")
		s.says(4, "", "group skip billing orders/0:3 --dead-letter-topic orders --yes", "the record's own")
		s.says(0, "", "group skip billing orders/0:3 --dry-run", "dlq.billing", "1 of 1 member")
		s.says(4, "", "group skip billing orders/0:3")
		s.says(1, "", "dlq list dlq.billing")
		s.wantsOffset("billing", 3)
		s.says(0, "", "group skip billing orders/0:3 --yes", "dlq redrive dlq.billing 0:0")
		s.says(0, "", "group skip billing orders/0:3 --yes", "already skipped")
		s.wantsOffset("billing", 4)
		s.comesTo(0, "history --group billing", "1 record skipped")
		s.says(0, "", "dlq redrive dlq.billing --all --yes", "orders/0:10")
		s.prints("consume orders --from 10 -n 1", "3\n")
	})
	run("believes a reporter", func(_ *testing.T, s skipScene) {
		s.report("behind", s.join("behind", 2), 5)
		s.says(4, "", "group skip behind orders/0:6 --yes", "offset 5, which the consumer reports as not done")
		s.says(4, "", "group skip behind orders/0:4 --yes", "reports the record as done")
		s.says(0, "", "group skip behind orders/0:5 --yes")
		s.wantsOffset("behind", 6)
		s.says(0, "", "dlq show dlq.behind 0:0", "14 attempts", "no such customer")

		s.report("ahead", s.join("ahead", 9), 5) // auto-commit
		s.says(4, "", "group skip ahead orders/0:8 --yes", "offset 5")
		s.says(0, "", "group skip ahead orders/0:5 --yes", "3 later records")
		s.wantsOffset("ahead", 6)
	})
	run("keeps the finished records of the Go library", func(t *testing.T, s skipScene) {
		s.commit("library", 3, beacon.Encode(beacon.Beacon{Position: 9, Effect: 3, OldestOffset: 3, Done: beacon.Set{{First: 4, Last: 6}}}, beacon.DefaultLimit))
		s.says(0, "", "group skip library orders/0:3 --stopped --yes")
		if b, err := beacon.Decode(s.wantsOffset("library", 4)); err != nil || b.Effect != 4 || fmt.Sprint(b.Done) != "[{4 6}]" {
			t.Errorf("%+v, %v", b, err)
		}
	})
	run("moves nothing without a copy", func(_ *testing.T, s skipScene) {
		s.commit("small", 3, "")
		s.run(0, nil, "topic create tiny --set max.message.bytes=100")
		s.run(0, nil, "topic create compacted --set cleanup.policy=compact")
		s.says(1, "", "group skip small orders/0:3 --stopped --dead-letter-topic tiny --yes", "nothing was skipped")
		s.says(4, "", "group skip small orders/0:3 --stopped --dead-letter-topic compacted --yes", "is compacted")
		s.wantsOffset("small", 3)
	})
	run("explains assign", func(_ *testing.T, s skipScene) {
		s.commit("assigned", 3, "")
		s.says(4, "", "group skip assigned orders/0:3 --yes", "assign()", "--stopped")
		s.says(4, "", "group reset assigned --topic orders --to 1 --live --yes", "assign()", "Stop the consumer")
		s.wantsOffset("assigned", 3)
	})
	run("passes a transaction marker", func(t *testing.T, s skipScene) {
		s.run(0, nil, "topic create payments --partitions 1")
		producer := s.client(kgo.TransactionalID("payer"))
		for range 2 {
			if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "payments"}).FirstErr(),
				producer.EndTransaction(t.Context(), kgo.TryCommit)); err != nil {
				t.Fatal(err)
			}
		}
		s.run(0, nil, "group reset ledger --topic payments --to 1 --yes")
		s.says(1, "", "group skip ledger payments/0:1 --stopped --yes", "the next record is payments/0:2")
		s.says(0, "", "group skip ledger payments/0:2 --stopped --yes", "resumes at offset 3")
	})
	run("a reset needs --live", func(_ *testing.T, s skipScene) {
		s.join("replay", 8)
		s.says(4, "", "group reset replay --topic orders --to 1 --yes", "--live")
		s.says(4, "", "group reset replay --topic orders --to 1 --live")
		s.wantsOffset("replay", 8)
		s.says(0, "", "group reset replay --topic orders --to -7 --live --yes", "7 records read again", "fenced 1 member")
		s.wantsOffset("replay", 1)
	})
}

func TestConsumeRejoinsAfterALiveReset(t *testing.T) {
	t.Parallel()
	s := newSkipScene(t, tidemarktest.Start(t, tidemarktest.Options{}).BootstrapServers())
	s.commit("audit", 8, "")
	var consumer sync.WaitGroup
	t.Cleanup(consumer.Wait) // after a failure, the test's context stops it
	consumer.Go(func() { s.finds("consume orders --group audit --count 5", "8\n9\n7\n8\n9\n", "has fenced this member") })
	testkit.Until(t, "the commit", func() bool {
		offsets, _ := s.adm.FetchOffsets(t.Context(), "audit")
		got, _ := offsets.Lookup("orders", 0)
		return got.At == 10
	})
	s.says(0, "", "group reset audit --topic orders --to 7 --live --yes", "fenced 1 member")
	consumer.Wait()
}

func TestOnApacheKafkaOnlyAStoppedGroupSkips(t *testing.T) {
	t.Parallel()
	s := newSkipScene(t, testkit.StartGuardedFake(t, kfake.NumBrokers(1)).ListenAddrs()[0])
	member := s.join("billing", 3)
	s.says(4, "", "group skip billing orders/0:3 --yes", "Apache Kafka", "Stop its consumers")
	s.says(4, "", "group reset billing --topic orders --to 1 --live --yes", "Apache Kafka", "Stop its consumers")
	s.says(1, "", "dlq list dlq.billing")
	member.LeaveGroup()
	s.says(0, "", "group skip billing orders/0:3 --yes", "dlq redrive dlq.billing 0:0")
	s.wantsOffset("billing", 4)
}
