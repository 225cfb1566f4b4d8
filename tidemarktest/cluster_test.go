package tidemarktest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
	"go.uber.org/goleak"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/tidemarktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var orders = []tidemarktest.Topic{{Name: "orders"}}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	t.Cleanup(cancel)
	return ctx
}

func produce(t *testing.T, cl *kgo.Client, value string) {
	t.Helper()
	must(t, cl.ProduceSync(patient(t), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
}

// readUpTo returns the values of the topic orders up to the one that is last.
func readUpTo(t *testing.T, c *tidemarktest.Cluster, last string, options ...kgo.Opt) (values []string) {
	t.Helper()
	cl := testkit.ClientOf(t, c.BootstrapServers(), append(options, kgo.ConsumeTopics("orders"))...)
	defer cl.Close()
	ctx := patient(t)
	for !slices.Contains(values, last) {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			values = append(values, string(r.Value))
		}
		must(t, ctx.Err())
	}
	return values
}

func TestFiftyClustersLeaveNoPortOrFile(t *testing.T) {
	home := t.TempDir()
	t.Chdir(home)
	t.Setenv("TMPDIR", home)
	openFiles := func() int {
		names, err := os.ReadDir("/dev/fd")
		must(t, err)
		return len(names)
	}
	tidemarktest.Start(t, tidemarktest.Options{}) // the first socket of a process opens its poller
	filesBefore := openFiles()
	const clusters = 50
	var started, tests sync.WaitGroup
	started.Add(clusters)
	for i := range clusters {
		tests.Go(func() {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				hasStarted := sync.OnceFunc(started.Done)
				defer hasStarted()
				c := tidemarktest.Start(t, tidemarktest.Options{Nodes: 1 + i%10/9*2, Topics: orders})
				hasStarted()
				started.Wait()
				produce(t, testkit.ClientOf(t, c.BootstrapServers()), t.Name())
				if got := readUpTo(t, c, t.Name(), kgo.ConsumerGroup("g")); len(got) != 1 {
					t.Errorf("the topic has %q", got)
				}
			})
		})
	}
	tests.Wait()
	testkit.Await(t, "all sockets to be closed", func(context.Context) error {
		const ofTheFirstCluster = 10 // it opens some connections only after its start
		if now := openFiles(); now > filesBefore+ofTheFirstCluster {
			return fmt.Errorf("%d files are open, and %d were", now, filesBefore)
		}
		return nil
	})
	if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
		t.Errorf("the clusters have left %v: %v", left, err)
	}
}

func TestCrashesLoseNothingThatWasAcknowledged(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		for _, durability := range []string{"strict", "replicated", "relaxed"} {
			t.Run(fmt.Sprint(nodes, " ", durability), func(t *testing.T) {
				t.Parallel()
				topic := tidemarktest.Topic{Name: "orders", Settings: map[string]string{"durability": durability}}
				c := tidemarktest.Start(t, tidemarktest.Options{Nodes: nodes, Topics: []tidemarktest.Topic{topic}})
				cl := testkit.ClientOf(t, c.BootstrapServers(), kgo.ProducerLinger(0))
				var acknowledged atomic.Int64
				var enough atomic.Bool
				var producer sync.WaitGroup
				ctx := patient(t)
				producer.Go(func() {
					for !enough.Load() {
						r := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, acknowledged.Load())}
						if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
							t.Error(err)
							return
						}
						acknowledged.Add(1)
					}
				})
				stopProducer := func() {
					enough.Store(true)
					producer.Wait()
				}
				defer stopProducer()
				for range 4 {
					for before := acknowledged.Load(); acknowledged.Load() < before+5 && ctx.Err() == nil; {
						time.Sleep(time.Millisecond)
					}
					leader := c.Leader("orders", 0)
					c.Crash(leader)
					if nodes > 1 && c.Leader("orders", 0) == leader {
						t.Fatalf("node %d leads after its crash", leader)
					}
					c.Restart(leader)
				}
				stopProducer()
				produce(t, cl, "last")
				got := readUpTo(t, c, "last")
				for i := range acknowledged.Load() {
					if got[i] != fmt.Sprint(i) {
						t.Fatalf("offset %d has record %s", i, got[i])
					}
				}
			})
		}
	}
}

func TestAllNodesCanBeDown(t *testing.T) {
	t.Parallel()
	c := tidemarktest.Start(t, tidemarktest.Options{Nodes: 3, Topics: orders})
	cl := testkit.ClientOf(t, c.BootstrapServers())
	produce(t, cl, "before")
	c.Stop(1)
	c.Crash(2)
	c.Crash(3)
	for _, addr := range c.Addrs() {
		if _, err := net.Dial("tcp", addr); runtime.GOOS == "linux" && !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a connection to a node that is down ends with %v", err)
		}
		if intruder, err := net.Listen("tcp", addr); err == nil {
			must(t, intruder.Close())
			if runtime.GOOS == "linux" {
				t.Errorf("another program can take the port of a node that is down")
			}
		}
	}
	for _, node := range []int32{1, 2, 3} {
		c.Restart(node)
	}
	topics, err := kadm.NewClient(testkit.ClientOf(t, c.BootstrapServers())).ListTopics(patient(t), "orders")
	must(t, err)
	if p := topics["orders"].Partitions[0]; len(p.ISR) != 3 {
		t.Errorf("after the last restart, the partition is %+v", p)
	}
	c.Restart(3)
	produce(t, cl, "after")
	if got := readUpTo(t, c, "after"); !slices.Equal(got, []string{"before", "after"}) {
		t.Errorf("the topic has %q", got)
	}
}

func TestALeaderMovesToAnyRunningNode(t *testing.T) {
	t.Parallel()
	c := tidemarktest.Start(t, tidemarktest.Options{Nodes: 4, Topics: orders})
	cl := testkit.ClientOf(t, c.BootstrapServers())
	moveTo := func(node int32) {
		c.MoveLeader("orders", 0, node)
		fresh := kadm.NewClient(testkit.ClientOf(t, c.Addrs()[node-1]))
		topics, err := fresh.ListTopics(patient(t), "orders")
		must(t, err)
		if p := topics["orders"].Partitions[0]; p.Leader != node || c.Leader("orders", 0) != node {
			t.Fatalf("after a move to node %d, the partition is %+v", node, p)
		}
		produce(t, cl, fmt.Sprint(node))
	}
	for _, node := range []int32{1, 2, 3, 4, 4} {
		moveTo(node)
	}
	c.Crash(4)
	for _, node := range []int32{1, 2, 3} {
		moveTo(node)
	}
	produce(t, cl, "last")
	if got := strings.Join(readUpTo(t, c, "last"), ""); got != "12344123last" {
		t.Errorf("the topic has %q", got)
	}
}

func TestUsersLogInAndACLsApply(t *testing.T) {
	t.Parallel()
	const password = `p"a;s s`
	c := tidemarktest.Start(t, tidemarktest.Options{
		Nodes: 2, Topics: orders, SchemaRegistry: true,
		Users: map[string]string{"admin": password, "guest": password},
		Settings: map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
		},
	})
	try := func(mechanism sasl.Mechanism) error {
		cl := testkit.ClientOf(t, c.BootstrapServers(), kgo.SASL(mechanism))
		_, err := kadm.NewClient(cl).ListEndOffsets(patient(t), "orders")
		return err
	}
	c.MoveLeader("orders", 0, 3-c.Leader("orders", 0))
	admin := scram.Auth{User: "admin", Pass: password}
	must(t, try(admin.AsSha256Mechanism()))
	must(t, try(admin.AsSha512Mechanism()))
	must(t, try(plain.Auth{User: "admin", Pass: password}.AsMechanism()))
	if err := try(plain.Auth{User: "admin", Pass: "wrong"}.AsMechanism()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong password gives %v", err)
	}
	if err := try(plain.Auth{User: "guest", Pass: password}.AsMechanism()); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a user without ACLs gets %v", err)
	}
	registry, err := sr.NewClient(sr.URLs(c.SchemaRegistryURL()), sr.BasicAuth("admin", password))
	must(t, err)
	_, err = registry.CreateSchema(patient(t), "orders-value", sr.Schema{Schema: `"int"`})
	must(t, err)
}

func TestSchemasAndTransactionsOutliveACrash(t *testing.T) {
	t.Parallel()
	c := tidemarktest.Start(t, tidemarktest.Options{Topics: orders, SchemaRegistry: true})
	registry, err := sr.NewClient(sr.URLs(c.SchemaRegistryURL()))
	must(t, err)
	created, err := registry.CreateSchema(patient(t), "orders-value", sr.Schema{Schema: `"int"`})
	must(t, err)
	cl := testkit.ClientOf(t, c.BootstrapServers(), kgo.TransactionalID("shop"))
	for _, value := range []string{"aborted", "committed"} {
		must(t, cl.BeginTransaction())
		produce(t, cl, value)
		must(t, cl.EndTransaction(patient(t), value == "committed"))
	}
	c.Crash(1)
	c.Restart(1)
	if got, err := registry.SchemaTextByID(patient(t), created.ID); got != `"int"` {
		t.Errorf("the schema is %q: %v", got, err)
	}
	if got := readUpTo(t, c, "committed", kgo.FetchIsolationLevel(kgo.ReadCommitted())); len(got) != 1 {
		t.Errorf("the topic has %q", got)
	}
}

// Retention goes by the time of the file for such records.
func TestRecordsWithoutATimestampAreKept(t *testing.T) {
	t.Parallel()
	c := tidemarktest.Start(t, tidemarktest.Options{
		Topics:   []tidemarktest.Topic{{Name: "due"}, {Name: "orders"}},
		Settings: map[string]string{"log.retention.check.interval.ms": "10", "log.retention.hours": "168"},
	})
	cl := testkit.ClientOf(t, c.BootstrapServers())
	must(t, cl.ProduceSync(patient(t), &kgo.Record{Topic: "orders", Value: []byte("timeless"), Timestamp: time.UnixMilli(-1)}).FirstErr())
	awaitRetention(t, cl)
	produce(t, cl, "last")
	if got := readUpTo(t, c, "last"); got[0] != "timeless" {
		t.Errorf("the topic has %q", got)
	}
}

func TestRecordsWithOldTimestampsAreKeptUnlessATopicHasARetention(t *testing.T) {
	t.Parallel()
	c := tidemarktest.Start(t, tidemarktest.Options{
		Topics:   []tidemarktest.Topic{{Name: "due", Settings: map[string]string{"retention.ms": "1000"}}, {Name: "orders"}},
		Settings: map[string]string{"log.retention.check.interval.ms": "10"},
	})
	cl := testkit.ClientOf(t, c.BootstrapServers())
	must(t, cl.ProduceSync(patient(t), &kgo.Record{Topic: "orders", Value: []byte("old"), Timestamp: time.UnixMilli(1)}).FirstErr())
	awaitRetention(t, cl)
	produce(t, cl, "last")
	if got := readUpTo(t, c, "last"); got[0] != "old" {
		t.Errorf("the topic has %q", got)
	}
}

// awaitRetention returns when retention has looked at every topic. It needs the empty topic "due", with a time limit.
func awaitRetention(t *testing.T, cl *kgo.Client) {
	t.Helper()
	for round := range int64(2) {
		must(t, cl.ProduceSync(patient(t), &kgo.Record{Topic: "due", Timestamp: time.UnixMilli(1)}).FirstErr())
		testkit.Await(t, "retention", func(ctx context.Context) error {
			starts, err := kadm.NewClient(cl).ListStartOffsets(ctx, "due")
			if starts["due"][0].Offset <= round {
				return errors.Join(err, errors.New("the record is still there"))
			}
			return nil
		})
	}
}

func TestMembersOfAGroupAreToldToAskAgainSoonUnlessTheTestSaysOtherwise(t *testing.T) {
	t.Parallel()
	for wantMs, settings := range map[int32]map[string]string{
		100:  nil,
		20:   {"group.consumer.heartbeat.interval.ms": "20"},
		3000: {"group.consumer.min.heartbeat.interval.ms": "3000", "group.consumer.min.assignment.interval.ms": "500"},
	} {
		c := tidemarktest.Start(t, tidemarktest.Options{Topics: orders, Settings: settings})
		cl := testkit.ClientOf(t, c.BootstrapServers())
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		join.Group = "billing"
		join.MemberID = "first"
		join.RebalanceTimeoutMillis = 60_000
		join.SubscribedTopicNames = []string{"orders"}
		join.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		var answer *kmsg.ConsumerGroupHeartbeatResponse
		testkit.Await(t, "the coordinator has loaded its groups", func(ctx context.Context) (err error) {
			if answer, err = join.RequestWith(ctx, cl); err != nil {
				return err
			}
			return kerr.ErrorForCode(answer.ErrorCode)
		})
		if answer.HeartbeatIntervalMillis != wantMs {
			t.Errorf("with %v, the interval is %d ms", settings, answer.HeartbeatIntervalMillis)
		}
	}
}

func TestAClusterWithoutATestServesUntilItIsClosedAndPanicsAtASlip(t *testing.T) {
	t.Parallel()
	port := testkit.FreePorts(t, 1)
	c := tidemarktest.NewCluster(tidemarktest.Options{Port: port, Topics: orders})
	defer c.Close()
	if want := fmt.Sprint("127.0.0.1:", port); c.BootstrapServers() != want {
		t.Errorf("the cluster is on %s, want %s", c.BootstrapServers(), want)
	}
	t.Run("one test writes", func(t *testing.T) { produce(t, testkit.ClientOf(t, c.BootstrapServers()), "shared") })
	t.Run("another reads", func(t *testing.T) { readUpTo(t, c, "shared") })
	wantPanic(t, "there is no node 2", func() { c.Crash(2) })
	wantPanic(t, "is taken", func() { tidemarktest.NewCluster(tidemarktest.Options{Port: port}) })
	c.Close()
	wantPanic(t, "the cluster has ended", func() { c.Restart(1) })
}

func wantPanic(t *testing.T, want string, call func()) {
	t.Helper()
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
			t.Errorf("the call panics with %q, want %q", got, want)
		}
	}()
	call()
}

// failing is a test whose Fatal ends only the function that it runs.
type failing struct {
	testing.TB
	message string
}

func (f *failing) Fatalf(format string, args ...any) { f.Fatal(fmt.Sprintf(format, args...)) }

func (f *failing) Fatal(args ...any) {
	f.message = fmt.Sprint(args...)
	runtime.Goexit()
}

func TestASlipEndsTheTestWithItsCause(t *testing.T) {
	t.Parallel()
	type options = tidemarktest.Options
	type cluster = *tidemarktest.Cluster
	setting := func(name, value string) map[string]string { return map[string]string{name: value} }
	for _, slip := range []struct {
		want    string
		options options
		call    func(cluster)
	}{
		{want: "1 to 16 nodes, not -1", options: options{Nodes: -1}},
		{want: "1 to 16 nodes, not 17", options: options{Nodes: 17}},
		{want: "listeners cannot be set", options: options{Settings: setting("listeners", "PLAINTEXT://:9092")}},
		{want: "num.partitions", options: options{Settings: setting("num.partitions", "many")}},
		{want: "num.partitons", options: options{Settings: setting("num.partitons", "2")}},
		{want: "an authorizer needs users", options: options{Settings: setting("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")}},
		{want: `user "ann" needs a name and a password`, options: options{Users: setting("ann", "")}},
		{want: `create topic "a b"`, options: options{Topics: []tidemarktest.Topic{{Name: "a b"}}}},
		{want: "cannot have -1 partitions", options: options{Topics: []tidemarktest.Topic{{Name: "a", Partitions: -1}}}},
		{want: "cleanup.policy", options: options{Topics: []tidemarktest.Topic{{Name: "a", Settings: setting("cleanup.policy", "x")}}}},
		{want: "there is no node 0; the ids are 1 to 1", call: func(c cluster) { c.Crash(0) }},
		{want: `there is no topic "orders"`, call: func(c cluster) { c.Leader("orders", 0) }},
		{want: "has no partition 1", options: options{Topics: orders}, call: func(c cluster) { c.MoveLeader("orders", 1, 1) }},
		{want: "set Options.SchemaRegistry", call: func(c cluster) { c.SchemaRegistryURL() }},
		{want: "node 1: it is not running", call: func(c cluster) {
			c.Crash(1)
			c.Stop(1)
		}},
		{want: "node 2: it is not running", options: options{Nodes: 2, Topics: orders}, call: func(c cluster) {
			c.Stop(2)
			c.MoveLeader("orders", 0, 2)
		}},
	} {
		f := &failing{TB: t}
		var test sync.WaitGroup
		test.Go(func() {
			if c := tidemarktest.Start(f, slip.options); slip.call != nil {
				slip.call(c)
			}
		})
		test.Wait()
		if !strings.Contains(f.message, slip.want) {
			t.Errorf("the test ends with %q, want %q", f.message, slip.want)
		}
	}
}

func TestThePackageImportsNoCommandNoSQLDriverAndNoC(t *testing.T) {
	t.Parallel()
	list := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}} {{.CgoFiles}}{{end}}", ".")
	list.Env = append(os.Environ(), "CGO_ENABLED=1")
	out, err := list.Output()
	must(t, err)
	unwanted := regexp.MustCompile(`/internal/(cli|console|ops)\b|cobra|pgx|mysql|sqlite|\.go\]`)
	for line := range strings.Lines(string(out)) {
		if unwanted.MatchString(line) {
			t.Errorf("the package imports %s", line)
		}
	}
	if !strings.Contains(string(out), "internal/node/server") {
		t.Errorf("the list lacks the server:\n%s", out)
	}
}
