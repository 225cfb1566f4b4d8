package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestClientsThroughRollingRestart runs Kafka's Java producer and consumer, and librdkafka's
// in kcat, while all nodes restart. Each consumer must get the numbers from 0 on, once and in
// order. franz-go makes the load of all tests.
func TestClientsThroughRollingRestart(t *testing.T) {
	onlySoak(t)
	testkit.NeedJava(t)
	l := newLoad(newCluster(t, layout{}))
	for _, name := range []string{"java", "rdkafka"} {
		l.kit.Allow(loadUser, kmsg.ACLResourceTypeTopic, name, kadm.OpWrite, kadm.OpRead)
		l.kit.Allow(loadUser, kmsg.ACLResourceTypeGroup, name, kadm.OpRead)
	}
	brokers, kcat := l.kit.Bootstrap(), testkit.WriteProperties(t, l.kit.Login(loadUser).Librdkafka()...)
	java := func(tool string, args ...string) []string {
		return append([]string{"bash", testkit.PeerScript(), "run", tool, "--bootstrap-server", brokers, "--command-config", l.kit.ConfigOf(loadUser), "--topic", "java"}, args...)
	}
	pipes := []func(){
		l.pipe("java", java("console-producer"), java("console-consumer", "--from-beginning", "--group", "java")),
		l.pipe("rdkafka", []string{"kcat", "-E", "-P", "-F", kcat, "-t", "rdkafka", "-X", "enable.idempotence=true"},
			[]string{"kcat", "-E", "-u", "-F", kcat, "-X", "auto.offset.reset=earliest", "-G", "rdkafka", "rdkafka"}),
	}
	l.suffer(1, fault{"rolling restart", func(l *load, n *node) {
		rollingRestart(l, n)
		for _, flows := range pipes {
			flows()
		}
	}})
}

// TestKafkaToolsThroughRollingRestart runs Kafka's tools while one node after the other is down.
func TestKafkaToolsThroughRollingRestart(t *testing.T) {
	onlySoak(t)
	testkit.NeedJava(t)
	l := newLoad(newCluster(t, layout{settings: "auto.leader.rebalance.enable=false\n"}))
	l.createTopic("moved", 1)
	l.suffer(0, fault{"rolling restart", func(l *load, _ *node) {
		for _, n := range l.nodes {
			rest := l.others(n)
			n.Stop()
			l.tool("Created topic", "topics", "--create", "--topic", fmt.Sprint("without-", n.id), "--replication-factor", "3")
			l.tool(fmt.Sprintf(`Topic: load.*Isr: [^%d],[^%[1]d]\s`, n.id), "topics", "--describe", "--under-replicated-partitions")
			l.tool(fmt.Sprintf(`LeaderId:\s+[%d%d]\n`, rest[0].id, rest[1].id), "metadata-quorum", "describe", "--status")
			l.tool(`group-1\s+load\s+0\s+1\s+\d+`, "consumer-groups", "--describe", "--group", "group-1")
			plan := testkit.WriteFile(t, "plan.json",
				fmt.Appendf(nil, `{"version":1,"partitions":[{"topic":"moved","partition":0,"replicas":[%d,%d,%d]}]}`, n.id, rest[0].id, rest[1].id))
			l.start(n) // the tool refuses a plan that names a broker that is down
			l.tool("Successfully started", "reassign-partitions", "--execute", "--reassignment-json-file", plan)
			l.awaitHealthy()
			l.tool("moved-0 is completed", "reassign-partitions", "--verify", "--reassignment-json-file", plan)
			l.tool("Successfully completed.*moved-0", "leader-election", "--election-type", "preferred", "--all-topic-partitions")
			l.awaitPartitions("the preferred leader", l.nodes, func(topic string, p kmsg.MetadataResponseTopicPartition) bool {
				return topic != "moved" || p.Leader == n.id
			})
		}
	}})
	l.tool(`(?s)Leader.*Follower.*Follower`, "metadata-quorum", "describe", "--replication")
}

// tool runs one of Kafka's tools, whose output must match the regular expression want.
func (c *cluster) tool(want, name string, args ...string) {
	c.t.Helper()
	out, err := testkit.KafkaTool(c.t, name, append([]string{"--bootstrap-server", c.kit.Bootstrap(), "--command-config", c.kit.ConfigOf(testkit.Superuser)}, args...)...)
	if err != nil || !regexp.MustCompile(want).MatchString(out) {
		c.t.Fatalf("kafka-%s %v: %v, want %q in\n%s", name, args, err, want, out)
	}
}

// pipe feeds numbers to a producer and checks what a consumer prints, until the test ends. It
// returns a function that waits until a number that is fed after the call has arrived.
func (l *load) pipe(topic string, producer, consumer []string) (flows func()) {
	l.createTopic(topic, 1)
	ctx := l.t.Context()
	in, out := exec.CommandContext(ctx, producer[0], producer[1:]...), exec.CommandContext(ctx, consumer[0], consumer[1:]...)
	feed, err := in.StdinPipe()
	l.must(err)
	printed, err := out.StdoutPipe()
	l.must(err)
	l.must(errors.Join(in.Start(), out.Start()))
	l.t.Cleanup(func() { _, _ = in.Wait(), out.Wait() })
	var fed, arrived atomic.Int64
	go func() {
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) {
			fmt.Fprintf(feed, "%0100d\n", fed.Add(1)-1)
		}
	}()
	go func() {
		for lines := bufio.NewScanner(printed); lines.Scan(); {
			if n, err := strconv.ParseInt(lines.Text(), 10, 64); err == nil && n != arrived.Add(1)-1 {
				l.violation("%s: got %d, want %d", topic, n, arrived.Load()-1)
			}
		}
	}()
	flows = func() {
		before := fed.Load()
		l.await("records of "+topic, func(context.Context) error {
			if n := arrived.Load(); n <= before {
				return fmt.Errorf("%d of %d have arrived", n, before)
			}
			return nil
		})
	}
	flows()
	return flows
}

func TestExample(t *testing.T) {
	onlySoak(t)
	cmd := exec.CommandContext(t.Context(), "bash", "examples/cluster/run.sh")
	cmd.Dir, cmd.Env = testkit.Root(), append(cmd.Environ(), fmt.Sprint("PORT=", testkit.FreePorts(t, 12)))
	out, err := cmd.CombinedOutput()
	if err != nil || !regexp.MustCompile(`(?s)kill -9.*no error.*each once and in order.*fenced broker`).Match(out) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestExampleOfGrowth(t *testing.T) {
	onlySoak(t)
	cmd := exec.CommandContext(t.Context(), "bash", "examples/grow/run.sh")
	cmd.Dir, cmd.Env = testkit.Root(), append(cmd.Environ(), fmt.Sprint("PORT=", testkit.FreePorts(t, 16)))
	out, err := cmd.CombinedOutput()
	if err != nil || !regexp.MustCompile(`(?s)restart node by node +[1-9].* 0 refused, 0 without an answer.*all replicas in sync`).Match(out) {
		t.Errorf("%v\n%s", err, out)
	}
}
