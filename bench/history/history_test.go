package history

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

var without = flag.String("without", "", "a tidemark binary that keeps no history")

const (
	measured   = 30 * time.Second
	partitions = 3
	manyGroups = 10_000
	mib        = 1 << 20
)

// BenchmarkSmallNode has 1,000 records a second, and five groups that read them and commit every second.
func BenchmarkSmallNode(b *testing.B) {
	nodes := startBoth(b)
	for _, n := range nodes {
		for i := range 5 {
			name := groupName(i)
			cl := n.client(b, kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics("orders"), kgo.AutoCommitInterval(time.Second))
			go func() {
				for b.Context().Err() == nil {
					cl.PollFetches(b.Context())
				}
			}()
		}
	}
	compare(b, nodes, 10*time.Millisecond, func(n *node, _ int64) error { return n.produce(b.Context(), 10) })
}

// BenchmarkManyGroups has 10,000 groups that each commit three partitions every 15 seconds.
func BenchmarkManyGroups(b *testing.B) {
	const perTick = 100
	nodes := startBoth(b, "--set", "offsets.topic.num.partitions=4")
	compare(b, nodes, 150*time.Millisecond, func(n *node, tick int64) error {
		var commits errgroup.Group
		for i := range perTick {
			commits.Go(func() error { return n.commit(b.Context(), groupName((int(tick)*perTick+i)%manyGroups), tick) })
		}
		commits.Go(func() error { return n.produce(b.Context(), 10) })
		return commits.Wait()
	})
}

func groupName(i int) string { return fmt.Sprintf("service-%05d", i) }

type node struct {
	*testkit.Server
	cl *kgo.Client
}

// startBoth returns a node with the history, and one without.
func startBoth(b *testing.B, args ...string) [2]*node {
	if *without == "" {
		b.Fatal("name a binary that keeps no history with -without")
	}
	nodes := [2]*node{{Server: testkit.StartServer(b, "", args...)}, {Server: testkit.StartServerOf(b, *without, "", args...)}}
	for _, n := range nodes {
		n.cl = n.client(b, kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(0))
		if _, err := kadm.NewClient(n.cl).CreateTopic(b.Context(), partitions, 1, nil, "orders"); err != nil {
			b.Fatal(err)
		}
		testkit.Await(b, "a coordinator", func(ctx context.Context) error { return n.commit(ctx, "first", 0) })
	}
	return nodes
}

func (n *node) client(b *testing.B, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(n.Bootstrap()))...)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(cl.Close)
	return cl
}

func (n *node) produce(ctx context.Context, count int) error {
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = kgo.SliceRecord(make([]byte, 100))
	}
	return n.cl.ProduceSync(ctx, records...).FirstErr()
}

func (n *node) commit(ctx context.Context, group string, offset int64) error {
	offsets := kadm.Offsets{}
	for p := range int32(partitions) {
		offsets.AddOffset("orders", p, offset, -1)
	}
	return kadm.NewClient(n.cl).CommitAllOffsets(ctx, group, offsets)
}

// compare gives both nodes the same work at each tick. They take turns at being first.
func compare(b *testing.B, nodes [2]*node, every time.Duration, work func(n *node, tick int64) error) {
	on, off := nodes[0], nodes[1]
	onBefore, offBefore := on.cpuSeconds(b), off.cpuSeconds(b)
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	var ticks int64
	var extraBytes, looks float64
	for began := time.Now(); time.Since(began) < measured; ticks++ {
		<-ticker.C
		for i := range int64(2) {
			if err := work(nodes[(ticks+i)%2], ticks); err != nil {
				b.Fatal(err)
			}
		}
		if time.Since(began) > measured*2/3 { // a mean, because the heap is a sawtooth
			extraBytes += on.residentBytes(b) - off.residentBytes(b)
			looks++
		}
	}
	onCPU, offCPU := on.cpuSeconds(b)-onBefore, off.cpuSeconds(b)-offBefore
	b.ReportMetric(onCPU/offCPU, "cpu-on/off")
	b.ReportMetric(100*(onCPU-offCPU)/measured.Seconds(), "extra-%-of-a-core")
	b.ReportMetric(extraBytes/looks/mib, "extra-MiB")
	b.ReportMetric(100*float64(ticks)/float64(measured/every), "%-of-the-load")
}

func (n *node) cpuSeconds(b *testing.B) (sum float64) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", n.Pid()))
	for _, file := range threads {
		sum += field(b, file, 0) / 1e9
	}
	return sum
}

func (n *node) residentBytes(b *testing.B) float64 {
	return field(b, fmt.Sprintf("/proc/%d/statm", n.Pid()), 1) * float64(os.Getpagesize())
}

func field(b *testing.B, file string, i int) float64 {
	text, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	value, err := strconv.ParseFloat(strings.Fields(string(text))[i], 64)
	if err != nil {
		b.Fatal(err)
	}
	return value
}
