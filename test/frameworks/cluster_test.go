package frameworks

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

var (
	soak     = flag.Bool("soak", false, "more kills, and the slow tests")
	kafka    = flag.Bool("kafka", false, "the same as TESTKIT_ON=kafka")
	duration = flag.Duration("duration", 30*time.Minute, "how long TestExactlyOnceWhileNodesAreKilled kills nodes")
)

// lateTimeouts avoids a fault of Apache Kafka 4.3.1. After a kill, a single node acts as
// coordinator until its old session ends, about 9 s after its start. Its partitions then have no
// leader for a moment, so it takes them for deleted and drops the markers that wait for them
// (TransactionMarkerChannelManager). Those transactions hang. With this setting, none times out
// that early. One that was ending at the moment of the kill can still be hit.
const lateTimeouts = "transaction.abort.timed.out.transaction.cleanup.interval.ms=15000"

func needSoak(t *testing.T) {
	t.Helper()
	if !*soak {
		t.Skip("runs with -soak")
	}
}

type cluster struct {
	*testkit.Cluster
	t     *testing.T
	admin *kadm.Client
}

// appUser is who Streams and Connect log in as.
const appUser = "app"

// newCluster starts an open cluster, for the programs that cannot log in.
func newCluster(t *testing.T, nodes int) *cluster { return startCluster(t, nodes, nil) }

func newSecuredNode(t *testing.T) *cluster {
	return startCluster(t, 1, &rig.Security{Users: []string{appUser}})
}

func startCluster(t *testing.T, nodes int, security *rig.Security) *cluster {
	t.Helper()
	spec := rig.Spec{Nodes: rig.Combined(nodes), Security: security, Settings: []string{
		fmt.Sprint("default.replication.factor=", nodes),
		fmt.Sprint("min.insync.replicas=", (nodes+1)/2),
		"num.partitions=4",
		"offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3",
		"group.initial.rebalance.delay.ms=0",
		// Streams waits for the session of its killed predecessor, and takes each step with a heartbeat.
		"group.streams.initial.rebalance.delay.ms=0",
		"group.streams.min.session.timeout.ms=6000", "group.streams.session.timeout.ms=6000",
		"group.streams.min.heartbeat.interval.ms=500", "group.streams.heartbeat.interval.ms=500",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms=1000",
	}}
	if *kafka || !testkit.Wants(t, rig.Tidemark, true) {
		spec.System, spec.Quorum, spec.Settings = rig.Kafka, rig.Dynamic, append(spec.Settings, lateTimeouts)
	}
	c := &cluster{t: t, Cluster: testkit.Start(t, spec)}
	c.admin = kadm.NewClient(c.client())
	t.Cleanup(func() {
		if t.Failed() {
			c.logTransactions()
		}
	})
	return c
}

// logTransactions shows what the coordinators and the partitions take for open.
func (c *cluster) logTransactions() {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	transactions, err := c.admin.DescribeTransactions(ctx)
	c.t.Logf("transactions: %+v, %v", transactions, err)
	producers, _ := c.admin.DescribeProducers(ctx, nil)
	producers.EachProducer(func(p kadm.DescribedProducer) {
		if p.CurrentTxnStartOffset >= 0 {
			c.t.Logf("open: %+v", p)
		}
	})
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	return c.Client(testkit.Superuser, append(opts, kgo.MetadataMinAge(200*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 200 * time.Millisecond }))...)
}

func (c *cluster) await(what string, try func(context.Context) error) {
	c.t.Helper()
	testkit.Await(c.t, what, try)
}

// awaitOpenTransaction aims a kill. Right after a commit, it would often find nothing to break.
func (c *cluster) awaitOpenTransaction(topic string) {
	c.t.Helper()
	c.await("an open transaction in "+topic, func(ctx context.Context) error {
		producers, err := c.admin.DescribeProducers(ctx, kadm.TopicsSet{topic: {0: {}, 1: {}, 2: {}}})
		for _, p := range producers.SortedProducers() {
			if p.CurrentTxnStartOffset >= 0 {
				return nil
			}
		}
		return cmp.Or(err, errors.New("there is none"))
	})
}

// awaitNoOpenTransaction returns the end offsets of all topics, including the internal ones.
func (c *cluster) awaitNoOpenTransaction() (ends kadm.ListedOffsets) {
	c.t.Helper()
	c.await("all transactions to end", func(ctx context.Context) error {
		topics, err := c.admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		stable, stableErr := c.admin.ListCommittedOffsets(ctx, topics.Names()...)
		ends, err = c.admin.ListEndOffsets(ctx, topics.Names()...)
		err = cmp.Or(err, stableErr, stable.Error(), ends.Error())
		ends.Each(func(end kadm.ListedOffset) {
			if at := stable[end.Topic][end.Partition].Offset; err == nil && at != end.Offset {
				err = fmt.Errorf("%s-%d is stable up to %d and ends at %d", end.Topic, end.Partition, at, end.Offset)
			}
		})
		return err
	})
	return ends
}
