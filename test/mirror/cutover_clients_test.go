package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// shop has the ledger of two producers, which are restarted against one cluster after the other. One writes orders,
// and the other payments, in transactions of which it aborts every third.
type shop struct {
	*site
	numbers atomic.Int64

	mu sync.Mutex
	// acked has each record that was acknowledged, and committed if it is a payment, by its value.
	acked map[string]*kgo.Record
}

// open starts the producers. The returned function stops them, once they have had all their answers.
func (p *shop) open(c *testkit.Cluster) (stop func()) {
	var stopping atomic.Bool
	var producers sync.WaitGroup
	for topic, opts := range map[string][]kgo.Opt{
		"orders":   {kgo.ProducerBatchCompression(kgo.ZstdCompression())},
		"payments": {kgo.TransactionalID("shop"), kgo.TransactionTimeout(14 * time.Minute)},
	} {
		cl := c.Client(testkit.Superuser, append(opts, kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))...)
		producers.Go(func() {
			defer cl.Close()
			for round := 0; !stopping.Load(); round++ {
				if err := p.write(cl, topic, round%3 != 1); err != nil {
					if p.t.Context().Err() == nil {
						p.t.Errorf("the producer of %s: %v", topic, err)
					}
					return
				}
				time.Sleep(100 * time.Millisecond) // the pace of the load
			}
		})
	}
	stop = func() {
		stopping.Store(true)
		producers.Wait()
	}
	p.t.Cleanup(stop)
	return stop
}

func (p *shop) write(cl *kgo.Client, topic string, commit bool) error {
	var records []*kgo.Record
	for range 4 {
		value := fmt.Appendf(nil, "%s-%d", topic, p.numbers.Add(1))
		records = append(records, &kgo.Record{Topic: topic, Key: value, Value: value})
	}
	if topic == "payments" {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
	}
	if err := cl.ProduceSync(p.t.Context(), records...).FirstErr(); err != nil {
		return err
	}
	if topic == "payments" {
		if err := cl.EndTransaction(p.t.Context(), kgo.TransactionEndTry(commit)); err != nil || !commit {
			return err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range records {
		p.acked[string(r.Value)] = r
	}
	return nil
}

// ledger returns the acknowledged records of some topics.
func (p *shop) ledger(topics ...string) (records []*kgo.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, topic := range topics {
		for _, r := range p.acked {
			if r.Topic == topic {
				records = append(records, r)
			}
		}
	}
	return records
}

// awaitMore waits until both producers have got further answers.
func (p *shop) awaitMore() {
	for _, topic := range []string{"orders", "payments"} {
		before := len(p.ledger(topic))
		testkit.Until(p.t, "more "+topic, func() bool { return len(p.ledger(topic)) >= before+12 })
	}
}

// reader is a consumer in a process of its own, which prints the values that it has processed.
type reader struct {
	rig.Process
	group string
	share bool
	file  string
	// argv returns its command line for a cluster, which the commands know as a context.
	argv func(c *testkit.Cluster, context string) []string
}

func (r *reader) topics() []string {
	if r.share {
		return []string{"orders"}
	}
	return []string{"orders", "payments"}
}

// start lets it print into a file. Into a pipe, a worker of the command line would take one record at a time.
func (r *reader) start(s *site, c *testkit.Cluster, context string) {
	r.file = s.path(r.group + ".out")
	s.must(r.Exec(append([]string{"sh", "-c", `exec "$@" >>"$0"`, r.file}, r.argv(c, context)...)...))
	s.t.Cleanup(r.Kill)
}

// counts tells how often each value was processed, in all runs.
func (r *reader) counts() map[string]int {
	printed, _ := os.ReadFile(r.file) // it is missing until the process has started
	counts := map[string]int{}
	for _, value := range strings.Fields(string(printed)) {
		if strings.HasPrefix(value, "orders-") || strings.HasPrefix(value, "payments-") {
			counts[value]++
		}
	}
	return counts
}

// ownReaders are a consumer and a worker of a share group on franz-go.
func (s *site) ownReaders() []*reader {
	return []*reader{
		{group: "billing", argv: func(_ *testkit.Cluster, context string) []string {
			return s.commandLine("consume orders payments --group billing --isolation read_committed --context %s", context)
		}},
		{group: "workers", share: true, argv: func(_ *testkit.Cluster, context string) []string {
			return s.commandLine("consume orders --share workers --context %s", context)
		}},
	}
}

// otherReaders are consumers on Java and librdkafka, and a worker of a share group on Java.
func (s *site) otherReaders() []*reader {
	java := func(tool, flags string) func(*testkit.Cluster, string) []string {
		return func(c *testkit.Cluster, _ string) []string {
			argv := []string{"env", "KAFKA_TOOL_OPTS=" + testkit.ToolOpts, "bash", testkit.PeerScript(), "run", tool}
			return append(argv, strings.Fields(flags+" --bootstrap-server "+c.Bootstrap())...)
		}
	}
	readers := []*reader{
		{group: "java", argv: java("console-consumer", "--group java --include orders|payments --from-beginning --isolation-level read_committed")},
		{group: "java-workers", share: true, argv: java("console-share-consumer", "--group java-workers --topic orders")},
	}
	if python, ok := testkit.Python(s.t); ok {
		script := filepath.Join(testkit.Root(), "test", "mirror", "testdata", "consumer.py")
		readers = append(readers, &reader{group: "librdkafka", argv: func(c *testkit.Cluster, _ string) []string {
			return []string{python, script, c.Bootstrap(), "librdkafka", "orders", "payments"}
		}})
	}
	return readers
}
