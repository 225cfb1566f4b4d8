package releases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

const rollingPartitions = 3

// rolling is a cluster under load. An idempotent producer numbers the records of each partition of
// "source". A member of a group copies them to "copy", exactly once.
type rolling struct {
	t     *testing.T
	nodes testkit.Nodes
	admin *kadm.Client

	producer      *kgo.Client
	sent, copied  [rollingPartitions]atomic.Int64
	stopProducing func()
	topics        []string // that were created on the way
}

func startRolling(t *testing.T, program string, settings ...string) *rolling {
	settings = append(settings, "min.insync.replicas=2", "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3", "group.initial.rebalance.delay.ms=0", "initial.broker.registration.timeout.ms=180000")
	c := &rolling{t: t, nodes: testkit.StartNodesOf(t, program, 3, settings...)}
	c.admin = kadm.NewClient(newClient(t, c.nodes.Bootstrap()))
	c.create("source")
	c.create("copy")
	c.startLoad()
	c.awaitProgress()
	return c
}

// finish ends the load, and checks both topics.
func (c *rolling) finish() {
	c.stopProducing()
	must(c.t, c.producer.Flush(patient(c.t)))
	for _, topic := range []string{"source", "copy"} {
		c.checkNumbers(topic)
	}
}

// TestRollingUpgradeFromTheLastReleaseAndBack follows docs/operations/upgrade.md. A tiered topic, a mirror and schemas grow
// after each restart, and a restore point is taken. So both binaries have written parts of the last point, and each must
// restore it.
func TestRollingUpgradeFromTheLastReleaseAndBack(t *testing.T) {
	t.Parallel()
	today, older := testkit.Binary(t), last.binary(t)
	l := newLevel2(t, older, t.TempDir())
	c := startRolling(t, older, append(l.settings(), "backup.enable=true")...)
	c.nodes[0].Args = append(c.nodes[0].Args, "--set", l.registrySetting())
	c.replace(c.nodes[0], older)
	l.bootstrap = c.nodes.Bootstrap()
	l.createTopics(3)
	l.addRound()
	replace := func(n *testkit.Server, program string) {
		c.replace(n, program)
		l.addRound()
		l.takePoint(program)
	}
	replace(c.nodes[0], today)
	replace(c.nodes[1], today)
	c.expect(4, " 3 only supports versions 0-3", "upgrade")
	replace(c.nodes[2], today)
	c.setConfig("replication.path", "bucket") // the last release ignores it, and replicates directly
	c.finalizeAndDowngrade(older)
	for _, n := range c.nodes {
		replace(n, older)
	}
	c.setConfig("retention.ms", "-1")
	c.finish()
	for _, n := range c.nodes {
		n.Kill()
	}
	cluster := l.onlyCluster()
	for _, program := range []string{today, older} {
		l.restore(program, cluster)
		s := l.startNode(program)
		l.check()
		s.server.Kill()
	}
}

// finalizeAndDowngrade shows that the new level keeps the older binary out, and that only a downgrade which has seen every
// node succeeds.
func (c *rolling) finalizeAndDowngrade(older string) {
	previous := fmt.Sprint(formats.PreviousLevel)
	c.expect(0, fmt.Sprint("to ", formats.CurrentLevel), "upgrade")
	c.create("finalized") // so every node has read the level
	n := c.nodes[2]
	today := n.Program
	n.Stop()
	n.Program = older
	if err := n.TryStart(patience); err == nil || !strings.Contains(err.Error(), formats.Feature) {
		c.t.Fatalf("the last release at today's level: %v", err)
	}
	c.expect(3, "the snapshot of node 3", "downgrade", "--to", previous, "--wait", "1s")
	n.Program = today
	n.Start()
	c.expect(0, "you can roll back", "downgrade", "--to", previous, "--wait", patience.String())
	c.create("downgraded")
}

func (c *rolling) expect(code int, text string, args ...string) {
	c.t.Helper()
	got := execute(c.t, "", testkit.Binary(c.t), append([]string{"--bootstrap-server", c.nodes.Bootstrap(), "--timeout", "1m", "cluster"}, args...)...)
	if got.code != code || !strings.Contains(got.out+got.complaints, text) {
		c.t.Fatalf("cluster %v: %+v, want exit code %d and %q", args, got, code, text)
	}
}

func (c *rolling) setConfig(name, value string) {
	c.t.Helper()
	altered, err := c.admin.AlterTopicConfigs(patient(c.t), []kadm.AlterConfig{{Name: name, Value: &value}}, "copy")
	must(c.t, err)
	must(c.t, altered[0].Err)
}

func (c *rolling) replace(n *testkit.Server, program string) {
	c.t.Helper()
	n.Stop()
	c.awaitProgress()
	n.Program = program
	n.Start()
	c.create(fmt.Sprint("later-", len(c.topics)))
	c.leadAgain()
	c.awaitProgress()
}

// create returns when every node knows all topics, and sees all replicas in sync.
func (c *rolling) create(topic string) {
	c.t.Helper()
	c.topics = append(c.topics, topic)
	for _, n := range c.nodes {
		witness := newClient(c.t, n.Bootstrap())
		testkit.Await(c.t, "all replicas to be in sync", func(ctx context.Context) error {
			_, _ = c.admin.CreateTopic(ctx, rollingPartitions, 3, nil, topic) // it may exist already
			resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, witness.SeedBrokers()[0])
			if err != nil {
				return err
			}
			missing := slices.Clone(c.topics)
			for _, t := range resp.Topics {
				missing = slices.DeleteFunc(missing, func(name string) bool { return name == *t.Topic })
				if slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < 3 }) {
					return fmt.Errorf("%s has %+v", *t.Topic, t.Partitions)
				}
			}
			if len(missing) > 0 {
				return fmt.Errorf("%s does not know %v", n.Bootstrap(), missing)
			}
			return nil
		})
		witness.Close()
	}
}

// leadAgain gives each node its partitions back, so that both versions lead and coordinate.
func (c *rolling) leadAgain() {
	c.t.Helper()
	testkit.Await(c.t, "the preferred leaders", func(ctx context.Context) error {
		_, refused := c.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		listed, err := c.admin.ListTopicsWithInternal(ctx)
		listed.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != p.Replicas[0] {
				err = errors.Join(refused, fmt.Errorf("%+v", p))
			}
		})
		return err
	})
}

func (c *rolling) startLoad() {
	c.producer = newClient(c.t, c.nodes.Bootstrap(), kgo.StopProducerOnDataLossDetected())
	producing, stopProducing := context.WithCancel(c.t.Context())
	var producer, copier sync.WaitGroup
	c.stopProducing = func() { stopProducing(); producer.Wait() }
	c.t.Cleanup(func() { c.stopProducing(); copier.Wait() })
	producer.Go(func() {
		for p := 0; producing.Err() == nil; p = (p + 1) % rollingPartitions {
			n := c.sent[p].Add(1) - 1
			r := &kgo.Record{Topic: "source", Partition: int32(p), Value: strconv.AppendInt(nil, n, 10)}
			c.producer.Produce(c.t.Context(), r, func(r *kgo.Record, err error) {
				if (err != nil || r.Offset != n) && c.t.Context().Err() == nil {
					c.t.Errorf("record %d of partition %d was answered with offset %d, error %v", n, r.Partition, r.Offset, err)
				}
			})
			time.Sleep(10 * time.Millisecond) // the rate of the load
		}
	})
	copier.Go(func() {
		for ctx := c.t.Context(); ctx.Err() == nil; {
			if err := c.copyRecords(ctx); ctx.Err() == nil {
				c.t.Logf("the copier starts again: %v", err)
			}
		}
	})
}

func (c *rolling) copyRecords(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(clientOptions(c.nodes.Bootstrap(), kgo.WithContext(ctx),
		kgo.TransactionalID("copier"), kgo.ConsumerGroup("copier"), kgo.InstanceID("copier"), kgo.ConsumeTopics("source"))...)
	if err != nil {
		return err
	}
	defer session.Close()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) { // the rate of the transactions
		records := session.PollFetches(ctx).Records()
		if err := session.Begin(); err != nil {
			return err
		}
		var copies []*kgo.Record
		for _, r := range records {
			copies = append(copies, &kgo.Record{Topic: "copy", Partition: r.Partition, Value: r.Value})
		}
		committed, err := session.End(ctx, session.ProduceSync(ctx, copies...).FirstErr() == nil)
		if err != nil {
			return err
		}
		for _, r := range records {
			if committed {
				c.copied[r.Partition].Store(r.Offset + 1)
			}
		}
	}
	return ctx.Err()
}

// awaitProgress waits until each partition has copied a record that is sent after the call.
func (c *rolling) awaitProgress() {
	c.t.Helper()
	for p := range rollingPartitions {
		sent := c.sent[p].Load()
		testkit.Await(c.t, "the copier", func(context.Context) error {
			if copied := c.copied[p].Load(); copied <= sent {
				return fmt.Errorf("partition %d stands at %d", p, copied)
			}
			return nil
		})
	}
}

// checkNumbers expects every number that was sent, once and in order.
func (c *rolling) checkNumbers(topic string) {
	c.t.Helper()
	var total int64
	for p := range c.sent {
		total += c.sent[p].Load()
	}
	var next [rollingPartitions]int64
	for _, r := range readUntil(c.t, c.nodes.Bootstrap(), topic, func(got []*kgo.Record) bool { return int64(len(got)) >= total }) {
		if want := strconv.FormatInt(next[r.Partition], 10); string(r.Value) != want {
			c.t.Fatalf("%s-%d has %s at offset %d, want %s", topic, r.Partition, r.Value, r.Offset, want)
		}
		next[r.Partition]++
	}
	c.t.Logf("%s has all %d records", topic, total)
}
