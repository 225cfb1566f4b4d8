package mirror

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestVerifyPassesASoundCopyAndNoOther has one node on each side, and a source with TLS, SCRAM and ACLs.
func TestVerifyPassesASoundCopyAndNoOther(t *testing.T) {
	t.Parallel()
	s := newSecuredSite(t, rig.Tidemark, 1)
	s.copyUnderLoad(func(progress func()) {
		for _, c := range []*testkit.Cluster{s.old, s.fresh} {
			c.Kill(1)
			c.Up(1)
			progress()
		}
	})
	s.tamper()
}

// TestVerifyPassesAMirrorOfThreeKafkaNodesThatAreKilled is the same with three nodes on each side.
func TestVerifyPassesAMirrorOfThreeKafkaNodesThatAreKilled(t *testing.T) {
	testkit.NeedSoak(t)
	testkit.NeedJava(t)
	s := newSecuredSite(t, rig.Kafka, 3)
	s.copyUnderLoad(func(progress func()) {
		for node := 1; node <= 2; node++ {
			s.old.Kill(node)
			s.fresh.Kill(node + 1)
			progress()
			s.old.Up(node)
			s.fresh.Up(node + 1)
			s.untilCode(0, "cluster describe --check")
			s.awaitInSync(s.old)
			progress()
		}
	})
	s.hideABroker()
	s.tamper()
}

// newSecuredSite returns a site at whose source brokers and commands have only the rights that the manual names.
func newSecuredSite(t *testing.T, source rig.System, nodes int) *site {
	failover := []string{"broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=1000"}
	s := newSite(t,
		rig.Spec{
			System: source, Nodes: rig.Combined(nodes), Security: &rig.Security{Mechanisms: []string{rig.Scram512}},
			Settings: failover,
		},
		rig.Spec{Nodes: rig.Combined(nodes), Settings: failover})
	s.old.AddUser("mirror")
	s.logInToSource(s.old.Login("mirror"))
	s.old.Allow("mirror", kmsg.ACLResourceTypeTopic, "*", kadm.OpDescribe)
	s.old.Allow("mirror", kmsg.ACLResourceTypeGroup, "*", kadm.OpDescribe)
	s.old.Allow("mirror", kmsg.ACLResourceTypeCluster, "", kadm.OpDescribe)
	s.old.CreateTopic("ledger", 3)
	s.old.CreateTopic("state", 2, "cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0.01")
	s.awaitKnown(s.old, "ledger", "state")
	s.tm("mirror check old --topics .*").wants(2, "2 topics +your user lacks Read", "lacks DescribeConfigs")
	s.old.Allow("mirror", kmsg.ACLResourceTypeTopic, "*", kadm.OpRead, kadm.OpDescribeConfigs)
	s.tm("mirror check old --topics .* --verbose").wants(0, "5 ACLs missing", "2 users missing")
	return s
}

// copyUnderLoad mirrors transactions while faults happen. progress waits until some more have been committed.
func (s *site) copyUnderLoad(faults func(progress func())) {
	ctx, stop := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var commits atomic.Int64
	clients.Go(func() { s.transact(ctx, &commits) })
	clients.Go(func() { s.consume(ctx) })
	progress := func() {
		goal := commits.Load() + 10
		testkit.Until(s.t, "more transactions", func() bool { return commits.Load() >= goal })
	}
	neverFails := func(flags string) answer {
		return s.repeat("a verdict", func(a answer) bool { return a.code == 0 || a.code == 2 }, "mirror verify old %s", flags).wants(0)
	}
	progress()
	s.run(".*")
	s.awaitFollowing("ledger", "state")
	neverFails("")
	faults(progress)
	neverFails("")
	neverFails("--full")
	stop()
	clients.Wait()
	neverFails("--full").wants(0, ` [1-9][\d,]* records in 5 partitions, and 3 committed offsets`)
	s.untilCode(0, "mirror status old")
	s.t.Logf("checked: %d transactions were committed", commits.Load())
}

// transact writes transactions to the source until ctx ends. It aborts every fourth, and deletes some keys.
func (s *site) transact(ctx context.Context, commits *atomic.Int64) {
	for n := 0; ctx.Err() == nil; {
		cl, err := kgo.NewClient(append(s.old.As(testkit.Superuser), kgo.TransactionalID("shop"), kgo.MetadataMinAge(100*time.Millisecond))...)
		if err != nil {
			s.t.Error(err)
			return
		}
		for ; err == nil && ctx.Err() == nil; n++ {
			commit := n%4 != 0
			err = writeTransaction(ctx, cl, n, commit)
			if err == nil && commit {
				commits.Add(1)
			}
			time.Sleep(30 * time.Millisecond) // the pace of the load
		}
		cl.Close()
	}
}

func writeTransaction(ctx context.Context, cl *kgo.Client, n int, commit bool) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	var records []*kgo.Record
	for i := range 10 {
		value := fmt.Append(nil, n, "/", i)
		state := &kgo.Record{Topic: "state", Key: fmt.Append(nil, (7*n+i)%40), Value: value}
		if i == 9 {
			state.Value = nil
		}
		records = append(records, state, &kgo.Record{Topic: "ledger", Key: value, Value: value})
	}
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	failed := make(chan error, len(records))
	for _, r := range records {
		cl.Produce(ctx, r, func(_ *kgo.Record, err error) { failed <- err })
	}
	for range records {
		select {
		case err := <-failed:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return cl.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}

// consume reads the ledger at the source until ctx ends, and commits in the group billing.
func (s *site) consume(ctx context.Context) {
	cl, err := kgo.NewClient(append(s.old.As(testkit.Superuser), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("ledger"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.AutoCommitInterval(200*time.Millisecond))...)
	if err != nil {
		s.t.Error(err)
		return
	}
	defer cl.Close()
	for ctx.Err() == nil {
		cl.PollFetches(ctx)
	}
}

func (s *site) awaitInSync(c *testkit.Cluster) {
	testkit.Await(s.t, "all replicas in sync", func(ctx context.Context) error {
		topics, err := c.Admin().ListTopicsWithInternal(ctx)
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.ISR) < len(p.Replicas) {
				err = fmt.Errorf("%s/%d has %v in sync", p.Topic, p.Partition, p.ISR)
			}
		})
		return err
	})
}

// hideABroker kills the only broker of the source that has some partition.
func (s *site) hideABroker() {
	_, err := s.old.Admin().CreateTopic(s.t.Context(), 1, 1, map[string]*string{"min.insync.replicas": new("1")}, "single")
	s.must(err)
	s.awaitKnown(s.old, "single")
	s.send(s.old, "single", "only")
	s.awaitFollowing("single")
	s.untilCode(0, "mirror verify old")
	topics, err := s.old.Admin().ListTopics(s.t.Context(), "single")
	s.must(err)
	broker := int(topics["single"].Partitions[0].Leader)
	s.old.Kill(broker)
	s.tm("mirror verify old --timeout 10s --wait 1s").wants(3, "incomplete: could not check (.*\n  )?at the source")
	s.old.Up(broker)
	s.untilCode(0, "mirror verify old")
}

// tamper removes, changes and reorders a record on the disks of the copy. It is not in the last batch, so no leader
// notices.
func (s *site) tamper() {
	edits := map[string]func([]record.Record) []record.Record{
		"removed": func(rs []record.Record) []record.Record { return []record.Record{rs[0], rs[2]} },
		"changed": func(rs []record.Record) []record.Record {
			rs[1].Value = []byte("x")
			return rs
		},
		"reordered": func(rs []record.Record) []record.Record {
			rs[1].Value, rs[2].Value = rs[2].Value, rs[1].Value
			return rs
		},
	}
	// The linger makes one batch. A Flush before the client knows the topic can send the first record alone.
	cl := s.old.Client(testkit.Superuser, kgo.ProducerLinger(time.Second))
	for topic := range edits {
		s.old.CreateTopic(topic, 1)
		var batch []*kgo.Record
		for _, value := range []string{"a", "b", "c"} {
			batch = append(batch, &kgo.Record{Topic: topic, Value: []byte(value)})
		}
		s.must(cl.ProduceSync(s.t.Context(), batch...).FirstErr())
		s.send(s.old, topic, "d", "e")
	}
	s.awaitFollowing("removed", "changed", "reordered")
	s.untilCode(0, "mirror verify old removed changed reordered").wants(0, " 15 records")
	s.awaitInSync(s.fresh)
	s.fresh.Stop()
	for _, node := range s.fresh.Nodes {
		for topic, edit := range edits {
			s.rewriteFirstBatch(filepath.Join(node.Dir, topic+"-0", "00000000000000000000.log"), edit)
		}
	}
	s.fresh.Start()
	for topic, finding := range map[string]string{
		"removed": "MISSING offset 1:", "changed": "CHANGED offset 1:", "reordered": `CHANGED offsets 1 to 2 \(2 records\)`,
	} {
		s.repeat("a verdict", func(a answer) bool { return a.code == 0 || a.code == 2 }, "mirror verify old %s --full", topic).
			wants(2, topic+"/0: "+finding)
		s.tm("mirror verify old %s", topic).wants(2, finding) // the earlier pass does not hide it
	}
}

// rewriteFirstBatch gives the first batch of a segment other records, and a right checksum.
func (s *site) rewriteFirstBatch(segment string, edit func([]record.Record) []record.Record) {
	data, err := os.ReadFile(segment)
	s.must(err)
	first, err := record.Parse(data)
	s.must(err)
	var records []record.Record
	for r, err := range first.Records(record.DefaultDecompressLimitBytes) {
		s.must(err)
		records = append(records, r)
	}
	b := record.NewBuilder(record.BuilderOptions{
		LeaderEpoch: first.PartitionLeaderEpoch(), HasProducer: true, ProducerID: first.ProducerID(),
		ProducerEpoch: first.ProducerEpoch(), BaseSequence: first.BaseSequence(),
	})
	for _, r := range edit(records) {
		b.AppendWithOffset(r.Offset, r.Timestamp, r.Key, r.Value)
	}
	edited, err := b.Build()
	s.must(err, os.WriteFile(segment, append(edited, data[len(first):]...), 0o600))
}
