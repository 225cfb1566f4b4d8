package consumer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// cluster is a cluster on which the tests run.
type cluster struct {
	name  string
	seeds []string
	// restart stops and starts the broker. It is nil if that is not possible.
	restart func()
	// dial has the options without which a client cannot reach the cluster.
	dial []kgo.Opt
}

// fake starts an in-process cluster that speaks the protocol.
func fake(t testing.TB, opts ...kfake.Opt) (*cluster, *kfake.Cluster) {
	t.Helper()
	c, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.GroupMinSessionTimeout(time.Second)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return &cluster{name: "kfake", seeds: c.ListenAddrs()}, c
}

// fakeInMemory is fake without sockets, for a test in virtual time. Such a test must not join a group: franz-go holds
// a mutex during a rebalance, and virtual time stops while a goroutine waits for a mutex.
func fakeInMemory(t testing.TB) (*cluster, *kfake.Cluster) {
	t.Helper()
	var network kfake.VirtualNetwork
	cl, fk := fake(t, kfake.ListenFn(network.Listen), kfake.Ports(1))
	cl.dial = []kgo.Opt{kgo.Dialer(network.DialContext)}
	return cl, fk
}

// gate is a handler that can hold records. A held record ignores the end of its context,
// which is the most difficult case for the consumer.
type gate struct {
	mu       sync.Mutex
	held     map[string]chan struct{}
	started  seen
	finished seen
	outcome  func(Record) Outcome
}

func hold(values ...string) *gate {
	g := &gate{held: map[string]chan struct{}{}}
	for _, v := range values {
		g.held[v] = make(chan struct{})
	}
	return g
}

// handle is the Handler.
func (g *gate) handle(_ context.Context, r Record) Outcome {
	g.mu.Lock()
	ch := g.held[string(r.Value)]
	g.mu.Unlock()
	g.started.add(r.Value)
	if ch != nil {
		<-ch
	}
	out := Done
	if g.outcome != nil {
		out = g.outcome(r)
	}
	if out == Done {
		g.finished.add(r.Value)
	}
	return out
}

// free lets held records continue. Every test must free what it held.
func (g *gate) free(values ...string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(values) == 0 {
		for v := range g.held {
			values = append(values, v)
		}
	}
	for _, v := range values {
		if ch := g.held[v]; ch != nil {
			close(ch)
			delete(g.held, v)
		}
	}
}

// rehold holds a value again when it is delivered the next time.
func (g *gate) rehold(v string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held[v] = make(chan struct{})
}

// The clusters that all tests of this package share, and the functions that stop them.
var (
	kafkaOnce, tidemarkOnce sync.Once
	kafkaNode, tidemarkNode *cluster
	atEnd                   []func()
)

// lasting is a testing.TB whose cleanups run after all tests of the package. One server
// of each kind serves all tests.
type lasting struct {
	testing.TB
}

func (l lasting) Cleanup(fn func()) { atEnd = append(atEnd, fn) }

func (l lasting) TempDir() string {
	dir, err := os.MkdirTemp("", "consumer-suite-")
	if err != nil {
		l.Fatal(err)
	}
	atEnd = append(atEnd, func() { os.RemoveAll(dir) })
	return dir
}

// Failed returns false, because a finished test cannot log for a server that keeps
// running.
func (l lasting) Failed() bool { return false }

// clockBehindMs sets the system clock back for all consumers of this process.
var clockBehindMs atomic.Int64

func TestMain(m *testing.M) {
	if os.Getenv(childEnv) != "" {
		os.Exit(childMain())
	}
	systemMs := wallMs
	wallMs = func() int64 { return systemMs() - clockBehindMs.Load() }
	code := m.Run()
	for i := len(atEnd) - 1; i >= 0; i-- {
		atEnd[i]()
	}
	os.Exit(code)
}

// shortSessions lets a test ask for a short session.
var shortSessions = []string{"group.min.session.timeout.ms=1000", "group.consumer.min.session.timeout.ms=1000"}

// kafka is the shared Apache Kafka of this package's tests.
func kafka(t testing.TB) *cluster {
	t.Helper()
	testkit.Need(t, rig.Kafka, false)
	testkit.NeedJava(t)
	kafkaOnce.Do(func() {
		k := testkit.StartKafka(lasting{t}, slices.Concat(testkit.QuickSettings(), shortSessions, []string{"log.retention.check.interval.ms=500"})...)
		kafkaNode = &cluster{name: "kafka", seeds: []string{k.Bootstrap()}, restart: k.Restart}
	})
	if kafkaNode == nil {
		t.Fatal("Apache Kafka did not start")
	}
	return kafkaNode
}

// tidemark is the shared Tidemark server of this package's tests.
func tidemark(t testing.TB) *cluster {
	t.Helper()
	tidemarkOnce.Do(func() {
		s := testkit.StartQuickServer(lasting{t}, shortSessions...)
		tidemarkNode = &cluster{name: "tidemark", seeds: []string{s.Bootstrap()}, restart: s.Restart}
	})
	if tidemarkNode == nil {
		t.Fatal("Tidemark did not start")
	}
	return tidemarkNode
}

// everywhere runs a test on Apache Kafka and on Tidemark.
func everywhere(t *testing.T, fn func(t *testing.T, cl *cluster)) {
	t.Helper()
	t.Run("kafka", func(t *testing.T) { fn(t, kafka(t)) })
	t.Run("tidemark", func(t *testing.T) { fn(t, tidemark(t)) })
}

// protocols runs a test with every group protocol.
func protocols(t *testing.T, cl *cluster, fn func(t *testing.T, p Protocol)) {
	t.Helper()
	for name, p := range map[string]Protocol{"cooperative": ProtocolCooperative, "eager": ProtocolEager, "consumer": ProtocolConsumer} {
		t.Run(name, func(t *testing.T) { fn(t, p) })
	}
}

var names struct {
	sync.Mutex
	n int
}

// unique returns a new name for a topic or group.
func unique(t testing.TB, kind string) string {
	names.Lock()
	defer names.Unlock()
	names.n++
	base := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, t.Name())
	if len(base) > 120 {
		base = base[len(base)-120:]
	}
	return fmt.Sprintf("%s-%s-%d", kind, base, names.n)
}

// client returns a client that the test itself uses.
func (cl *cluster) client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	base := []kgo.Opt{kgo.SeedBrokers(cl.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics()}
	c, err := kgo.NewClient(slices.Concat(base, cl.dial, opts)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func (cl *cluster) admin(t testing.TB) *kadm.Client { return kadm.NewClient(cl.client(t)) }

// topic creates a topic.
func (cl *cluster) topic(t testing.TB, partitions int32, configs ...string) string {
	t.Helper()
	m := map[string]*string{}
	for i := 0; i+1 < len(configs); i += 2 {
		m[configs[i]] = &configs[i+1]
	}
	name := unique(t, "t")
	adm := cl.admin(t)
	if _, err := adm.CreateTopic(ctxOf(t), partitions, 1, m, name); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the new topic has leaders", func() bool {
		offs, err := adm.ListEndOffsets(ctxOf(t), name)
		return err == nil && offs.Error() == nil && len(offs[name]) == int(partitions)
	})
	return name
}

// produce writes n records to a partition and returns the last offset. The values are
// running numbers, starting with from. Their keys are k0 to k<keys-1> in turn; with keys = 0
// there are none.
func (cl *cluster) produce(t testing.TB, topic string, partition int32, from, n, keys int, opts ...kgo.Opt) int64 {
	t.Helper()
	kc := cl.client(t, append([]kgo.Opt{kgo.ProducerLinger(0)}, opts...)...)
	var rs []*kgo.Record
	for i := from; i < from+n; i++ {
		r := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(fmt.Sprint(i))}
		if keys > 0 {
			r.Key = []byte(fmt.Sprintf("k%d", i%keys))
		}
		rs = append(rs, r)
	}
	res := kc.ProduceSync(ctxOf(t), rs...)
	if err := res.FirstErr(); err != nil {
		t.Fatal(err)
	}
	if n == 0 {
		return -1
	}
	return res[len(res)-1].Record.Offset
}

// committed returns the group's committed offset and its metadata. The offset is Absent
// if there is none.
func (cl *cluster) committed(t testing.TB, group, topic string, partition int32) (int64, string) {
	t.Helper()
	adm := cl.admin(t)
	defer adm.Close() // a test that waits calls this thousands of times
	rs, err := adm.FetchOffsets(ctxOf(t), group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) { // nobody has joined yet
		t.Fatal(err)
	}
	o, ok := rs.Lookup(topic, partition)
	if !ok || o.At < 0 {
		return Absent, ""
	}
	return o.At, o.Metadata
}

// ctxOf returns a context that ends with the test.
func ctxOf(t testing.TB) context.Context { return t.Context() }

// patience bounds every wait in the tests. It is never used to measure anything.
const patience = 3 * time.Minute

// eventually waits until a condition is true.
var eventually = testkit.Until

// within polls a condition until it is true or the time is over. Nothing else in the
// tests sleeps to wait for a condition.
func within(d time.Duration, ok func() bool) bool {
	for deadline := time.Now().Add(d); !ok(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// heartbeats is a hook of franz-go that counts the answers to a member's heartbeats. They are what keeps its session.
type heartbeats struct{ atomic.Int64 }

func (h *heartbeats) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if (key == kmsg.Heartbeat.Int16() || key == kmsg.ConsumerGroupHeartbeat.Int16()) && e2e.Err() == nil {
		h.Add(1)
	}
}

// events collects the events of a consumer.
type events struct {
	sync.Mutex
	all []Event
}

func (e *events) add(ev Event) {
	e.Lock()
	defer e.Unlock()
	e.all = append(e.all, ev)
}

func (e *events) count(kind EventKind) (n int) {
	e.Lock()
	defer e.Unlock()
	for _, ev := range e.all {
		if ev.Kind == kind {
			n++
		}
	}
	return n
}

func (e *events) of(kind EventKind) (out []Event) {
	e.Lock()
	defer e.Unlock()
	for _, ev := range e.all {
		if ev.Kind == kind {
			out = append(out, ev)
		}
	}
	return out
}

// config returns a configuration for tests, with short intervals and without log output.
// Its timeouts outlast a stall of the machine. A test that waits for one of them sets a short one.
func (cl *cluster) config(group string, topics ...string) Config {
	return Config{
		Brokers: cl.seeds, Group: group, Topics: topics,
		Concurrency: 16, FetchWait: 50 * time.Millisecond, CommitInterval: 50 * time.Millisecond, HeartbeatInterval: 200 * time.Millisecond,
		SessionTimeout: 45 * time.Second, RebalanceTimeout: time.Minute, DrainTimeout: 30 * time.Second,
		RetryBackoff: 10 * time.Millisecond, RetryBackoffMax: 100 * time.Millisecond,
		Logger:  slog.New(slog.NewTextHandler(io.Discard, nil)),
		Options: append([]kgo.Opt{kgo.MetadataMinAge(50 * time.Millisecond), kgo.MetadataMaxAge(time.Second), kgo.DisableClientMetrics()}, cl.dial...),
	}
}

// start opens a consumer that is closed at the end of the test, and returns it with its
// events.
func start(t testing.TB, cfg Config, h Handler) (*Consumer, *events) {
	t.Helper()
	ev := &events{}
	if cfg.Events == nil {
		cfg.Events = ev.add
	}
	c, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stop(t, c) })
	if err := c.Handle(h); err != nil {
		t.Fatal(err)
	}
	return c, ev
}

func stop(t testing.TB, c *Consumer) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_ = c.Close(ctx)
}

// lineOf returns the line of one partition, or false if it is not assigned.
func lineOf(t testing.TB, c *Consumer, topic string, partition int32) (Line, bool) {
	t.Helper()
	lines, err := c.Line(context.Background())
	if err != nil {
		t.Logf("line: %v", err)
		return Line{}, false
	}
	for _, ln := range lines {
		if ln.Topic == topic && ln.Partition == partition {
			return ln, true
		}
	}
	return Line{}, false
}

// seen counts how often each value was delivered.
type seen struct {
	sync.Mutex
	n map[string]int
}

func (s *seen) add(v []byte) {
	s.Lock()
	defer s.Unlock()
	if s.n == nil {
		s.n = map[string]int{}
	}
	s.n[string(v)]++
}

func (s *seen) distinct() int {
	s.Lock()
	defer s.Unlock()
	return len(s.n)
}

func (s *seen) of(v string) int {
	s.Lock()
	defer s.Unlock()
	return s.n[v]
}

func (s *seen) repeated() (out []string) {
	s.Lock()
	defer s.Unlock()
	for v, n := range s.n {
		if n > 1 {
			out = append(out, v)
		}
	}
	return out
}
