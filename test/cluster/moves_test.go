package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// newRackCluster has two directories and a rack for each node. Its followers wait at their leaders for longer
// than any test does, so a fetch that is not woken fails the test. No follower counts as stalled, however busy
// the machine is.
func newRackCluster(t *testing.T) *cluster {
	c, spec := &cluster{t: t}, rig.Spec{Settings: []string{
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector", "offsets.topic.num.partitions=1",
		"replica.fetch.wait.max.ms=60000", "replica.lag.time.max.ms=600000", "replica.stall.time.max.ms=0",
		"replica.socket.timeout.ms=60000", "broker.session.timeout.ms=60000", "group.initial.rebalance.delay.ms=0",
	}}
	for id := range int32(3) {
		n := &node{id: id + 1, dirs: []string{filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")}}
		c.nodes = append(c.nodes, n)
		spec.Nodes = append(spec.Nodes, rig.NodeSpec{Dirs: n.dirs, Settings: []string{fmt.Sprint("broker.rack=rack-", n.id)}})
	}
	c.kit = testkit.Start(t, spec)
	for i, n := range c.nodes {
		n.Server = c.kit.Nodes[i]
	}
	c.cl = c.kit.Root()
	c.admin = kadm.NewClient(c.cl)
	return c
}

// wellBeforeAFetchEnds is no measure of speed. It tells a fetch that is woken from one that runs out.
const wellBeforeAFetchEnds = 45 * time.Second

func TestMovesAndRacks(t *testing.T) {
	t.Parallel()
	c := newRackCluster(t)
	for _, sub := range []struct {
		name string
		run  func(*cluster)
	}{
		{"KIP-392 a consumer reads from its rack", consumerReadsFromItsRack},
		{"KIP-73 a move keeps its rate and delays no producer", moveKeepsItsRate},
		{"KIP-113 a replica changes its directory", replicaChangesItsDirectory},
	} {
		t.Run(sub.name, func(t *testing.T) {
			own := *c
			own.t = t
			sub.run(&own)
		})
	}
}

func (c *cluster) writeSoon(topic string, value []byte) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), wellBeforeAFetchEnds)
	defer cancel()
	c.must(c.cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr())
}

// command runs the command line, and returns its output and exit code.
func (c *cluster) command(args ...string) (string, int) {
	cmd := exec.CommandContext(c.t.Context(), testkit.Binary(c.t), append(args, "--bootstrap-server", c.kit.Nodes.Bootstrap())...)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (c *cluster) wantOutput(code int, text string, args ...string) {
	c.t.Helper()
	if out, got := c.command(args...); got != code || !strings.Contains(out, text) {
		c.t.Fatalf("%v ends with %d, want %d and %q:\n%s", args, got, code, text, out)
	}
}

func (c *cluster) counter(n *node, series string) float64 {
	c.t.Helper()
	text, err := testkit.Metric(c.t.Context(), n.Node.Admin(), series)
	value, notNumber := strconv.ParseFloat(text, 64)
	c.must(errors.Join(err, notNumber))
	return value
}

// setForBrokers changes a default of all brokers. An empty value deletes it.
func (c *cluster) setForBrokers(key, value string) {
	c.t.Helper()
	change := kadm.AlterConfig{Name: key, Value: &value}
	if value == "" {
		change = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
	}
	c.await("the setting", func(ctx context.Context) error {
		altered, err := c.admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{change})
		if err != nil {
			return err
		}
		return altered[0].Err
	})
}

// setOnEveryBroker is setForBrokers for a cluster whose nodes all run. It returns when each has the value.
func (c *cluster) setOnEveryBroker(key, value string) {
	c.t.Helper()
	c.setForBrokers(key, value)
	for _, n := range c.nodes {
		c.await(fmt.Sprint(key, " on broker ", n.id), func(ctx context.Context) error {
			described, err := c.admin.DescribeBrokerConfigs(ctx, n.id)
			if err != nil {
				return err
			}
			has := ""
			for _, s := range described[0].Configs {
				if s.Key == key && s.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
					has = s.MaybeValue()
				}
			}
			if has != value {
				return cmp.Or(described[0].Err, fmt.Errorf("it is %q", has))
			}
			return described[0].Err
		})
	}
}

// readFrom notes the broker that has sent the last records.
type readFrom chan int32

func (r readFrom) OnFetchBatchRead(broker kgo.BrokerMetadata, _ string, _ int32, _ kgo.FetchBatchMetrics) {
	r <- broker.NodeID
}

func consumerReadsFromItsRack(c *cluster) {
	c.createPlaced("near", [][]int32{{1, 2, 3}})
	c.writeSoon("near", nil)
	from := make(readFrom, 100)
	cl := c.kit.Client(testkit.Superuser, kgo.ConsumeTopics("near"), kgo.Rack("rack-2"), kgo.WithHooks(from),
		kgo.ConsumerGroup("readers"), kgo.DisableAutoCommit(), kgo.ClientID("in-rack-2"))
	const records = 4
	for i := range records {
		if i > 0 {
			c.writeSoon("near", nil) // a single record, with nothing behind it that would bring the high watermark
		}
		ctx, cancel := context.WithTimeout(c.t.Context(), wellBeforeAFetchEnds)
		err := cl.PollRecords(ctx, 1).Err()
		cancel()
		c.must(err)
		if id := <-from; id != 2 {
			c.t.Fatalf("record %d comes from broker %d", i, id)
		}
	}
	c.await("the consumer's position", func(context.Context) error {
		out, _ := c.command("lines", "readers", "--format", "json")
		if compact := strings.Join(strings.Fields(out), ""); !strings.Contains(compact, `"position":4`) || !strings.Contains(compact, `"position_source":"fetches"`) {
			return errors.New(out)
		}
		return nil
	})
}

func moveKeepsItsRate(c *cluster) {
	const rate, batchBytes, batches = 1 << 10, 20 << 10, 50
	c.createPlaced("moved", [][]int32{{1, 2}})
	noise := make([]byte, batchBytes)
	for range batches {
		_, _ = rand.Read(noise) // never fails
		c.writeSoon("moved", noise)
	}
	c.setOnEveryBroker("replication.move.rate", strconv.Itoa(rate))
	fetched := func() float64 { return c.counter(c.nodes[2], `tidemark_move_bytes_total{direction="fetched"}`) }
	began := time.Now()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign("moved", 0, []int32{1, 2, 3})
	c.beginMoves(req)
	testkit.Until(c.t, "the first batch", func() bool { return fetched() > 0 })
	for range 5 {
		c.writeSoon("near", nil)
	}
	if got, most := fetched(), 2*batchBytes+rate*time.Since(began).Seconds(); got > most {
		c.t.Errorf("broker 3 has fetched %.0f bytes, and its rate allows %.0f", got, most)
	}
	// Each write is on top of the rate, so the move ends although the rate is far below theirs.
	c.setOnEveryBroker("replication.move.rate", strconv.Itoa(400*rate))
	c.await("the end of the move", func(ctx context.Context) error {
		for range 10 {
			c.writeSoon("moved", noise)
		}
		all, err := c.partitions(ctx, c.nodes[0])
		if err != nil || len(all["moved"][0].ISR) < 3 {
			return fmt.Errorf("%+v: %v", all["moved"], err)
		}
		return nil
	})
	c.setOnEveryBroker("replication.move.rate", "")
	c.writeSoon("moved", nil)
}

func replicaChangesItsDirectory(c *cluster) {
	c.createPlaced("shifted", [][]int32{{1, 2, 3}})
	c.writeSoon("shifted", []byte("before"))
	for _, n := range c.nodes[:2] { // the leader and a follower
		broker := fmt.Sprint(n.id)
		home := func() string {
			out, _ := c.command("disk", "list", "shifted", "--brokers", broker, "--format", "json")
			var listed struct{ Replicas []struct{ Dir string } }
			c.must(json.Unmarshal([]byte(out), &listed))
			return listed.Replicas[0].Dir
		}
		to := n.dirs[1-slices.Index(n.dirs, home())]
		move := []string{"disk", "move", "shifted/0", "--broker", broker, "--to", to}
		if n.id == 1 {
			c.wantOutput(4, "has no data directory", "disk", "move", "shifted", "--broker", broker, "--to", "/nowhere")
			c.wantOutput(4, "has no replica of shifted/1", "disk", "move", "shifted/1", "--broker", broker, "--to", to)
			c.setOnEveryBroker("replica.alter.log.dirs.io.max.bytes.per.second", "0")
			c.writeSoon("shifted", nil)
			c.wantOutput(0, "moving 1 replica", move...)
			c.wantOutput(0, "MOVES-TO", "disk", "list")
			c.wantOutput(0, "cancelled 1 move", "disk", "cancel", "--broker", broker)
			c.setOnEveryBroker("replica.alter.log.dirs.io.max.bytes.per.second", "")
		}
		c.wantOutput(0, "moved 1 replica", append(move, "--wait")...)
		c.wantOutput(0, "nothing to move", move...)
		c.writeSoon("shifted", []byte("after"))
		if got := home(); got != to {
			c.t.Errorf("broker %d has the replica in %s", n.id, got)
		}
	}
	c.awaitPartitions("all replicas in sync", c.nodes, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == len(p.Replicas) })
	c.awaitEqualReplicas("shifted", 1)
	c.nodes[2].Stop()
	c.wantOutput(3, "broker 3", "disk", "list")
}
