package groups

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// patience limits every wait. A group that is not stable by then will not become stable
// by itself. On a busy machine, a JVM can take over a minute to start.
const patience = 3 * time.Minute

// props make groups fast on both brokers. They change timeouts, not behaviour.
var props = []string{
	"group.initial.rebalance.delay.ms=100", "group.min.session.timeout.ms=500",
	"group.consumer.min.session.timeout.ms=1000", "group.consumer.session.timeout.ms=4000",
	fmt.Sprint("group.consumer.max.session.timeout.ms=", staticSession.Milliseconds()),
	"group.consumer.min.heartbeat.interval.ms=100", "group.consumer.heartbeat.interval.ms=500",
	"offsets.topic.num.partitions=4",
}

// peer is one of the brokers that a scenario runs against.
type peer struct {
	name      string
	bootstrap string
}

func startTidemark(t *testing.T) (*testkit.Server, peer) {
	t.Helper()
	args := []string{"--set", "node.id=1"}
	for _, p := range props {
		args = append(args, "--set", p)
	}
	s := testkit.StartServer(t, "", args...)
	return s, peer{"tidemark", s.Bootstrap()}
}

func startKafka(t *testing.T) peer {
	t.Helper()
	if b := os.Getenv("TESTKIT_GROUPS_BOOTSTRAP"); b != "" { // a node that is already up
		return peer{"kafka", b}
	}
	return peer{"kafka", testkit.StartKafka(t, props...).Bootstrap()}
}

// eachPeer runs a test on Tidemark, and also on Apache Kafka if the environment asks for
// it.
func eachPeer(t *testing.T, run func(t *testing.T, p peer)) {
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		if system == rig.Kafka {
			run(t, startKafka(t))
			return
		}
		_, p := startTidemark(t)
		run(t, p)
	})
}

func deadline(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// client returns a client in this process. It is closed when the test ends.
func client(t testing.TB, p peer, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	return testkit.NewClient(t, append([]kgo.Opt{kgo.SeedBrokers(p.bootstrap)}, opts...)...)
}

func admin(t testing.TB, p peer) *kadm.Client {
	t.Helper()
	return kadm.NewClient(client(t, p))
}

func createTopic(t testing.TB, p peer, topic string, partitions int32) {
	t.Helper()
	testkit.CreateTopic(t, testkit.ClientOf(t, p.bootstrap), topic, partitions)
}

// staticSession is how long a static member may be away. It is longer than a test waits for
// the member, so a slow start cannot end the session. The members in other languages and
// sarama's have the same value.
const staticSession = patience + time.Minute

// groupSession sets the session timeout of a KIP-848 group. The broker keeps it, not the
// client.
func groupSession(t testing.TB, p peer, group string, d time.Duration) {
	t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	kv := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	kv.Name, kv.Value = "consumer.session.timeout.ms", kmsg.StringPtr(fmt.Sprint(d.Milliseconds()))
	res.Configs = append(res.Configs, kv)
	req.Resources = append(req.Resources, res)
	resp, err := req.RequestWith(deadline(t), client(t, p))
	if err != nil {
		t.Fatal(err)
	}
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
		t.Fatalf("session timeout of group %s: %v", group, err)
	}
}

// unique returns a name for a topic and group, made from the test's name. The process id
// makes it unique on a broker that runs longer than one test run.
func unique(t testing.TB) string {
	return strings.NewReplacer("/", "-", " ", "-", "_", "-").Replace(t.Name()) + "-" + fmt.Sprint(os.Getpid())
}
