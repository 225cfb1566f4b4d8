package bucket

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/memstore"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

var (
	rounds = flag.Int("rounds", 3, "how often to measure each case")
	length = flag.Duration("time", 10*time.Second, "the length of a measurement")
)

const (
	brokers        = 3
	bytesPerSecond = 10_000_000
	// The values of replication.path.
	direct, bucket = "direct", "bucket"
)

var paths = []string{direct, bucket}

// regional keeps a pack only until no follower can be waiting for it, which bounds the store's memory.
var regional = memstore.Model{Delay: delay, Keep: 4 * time.Second}

func delay(method string) time.Duration {
	const tailFactor, normalP99 = 2.7, 2.326
	median := 60 * time.Millisecond
	if method == http.MethodPut {
		median = 150 * time.Millisecond
	}
	return time.Duration(float64(median) * math.Pow(tailFactor, rand.NormFloat64()/normalP99))
}

type cluster struct {
	*testkit.Cluster
	b     *testing.B
	store *memstore.Store
}

// start calls each of prepare for each node, before that has its files.
func start(b *testing.B, prepare ...func(*rig.Node) error) cluster {
	store := memstore.Start(b)
	store.Behave(regional)
	spec := rig.Spec{Nodes: rig.Combined(brokers), Listeners: peer.SplitListeners, Settings: store.Settings("min.insync.replicas=2")}
	c := cluster{testkit.NewCluster(b, spec), b, store}
	for _, n := range c.Rig.Nodes {
		n.Settings = append(n.Settings, fmt.Sprint("broker.rack=zone-", n.ID))
		for _, p := range prepare {
			c.must(p(n))
		}
		c.must(n.Write(), n.Format())
	}
	c.Start()
	c.AwaitMetadata()
	return c
}

func (c cluster) must(errs ...error) {
	c.b.Helper()
	if err := errors.Join(errs...); err != nil {
		c.b.Fatal(err)
	}
}

func (c cluster) addrs() []string { return strings.Split(c.Bootstrap(), ",") }

// create spreads the leaders over the brokers, unless it gets the replicas.
func (c cluster) create(name, path string, partitions int, replicas ...int32) load.Topic {
	t := load.Topic{Name: name, Partitions: partitions, Replicas: replicas, Configs: map[string]string{"replication.path": path}}
	c.must(load.CreateSpread(c.addrs(), t))
	return t
}

// createLed creates a topic for each broker to lead, because a load driver talks to one broker.
func (c cluster) createLed(path string, partitions int) {
	for i := range int32(brokers) {
		c.create(led(path, int(i)), path, partitions, i+1, (i+1)%brokers+1, (i+2)%brokers+1)
	}
}

func led(path string, broker int) string { return fmt.Sprint(path, "-", broker) }

func (c cluster) batch(sizeBytes int) load.Batch {
	batch, err := load.Build(load.Shape{RecordBytes: 1000, BatchBytes: sizeBytes}, 7)
	c.must(err)
	return batch
}

// figures has the rounds of each metric.
type figures map[string][]float64

func (f figures) add(name, metric string, value float64) {
	f[name+"-"+metric] = append(f[name+"-"+metric], value)
}

func (f figures) median(name, metric string) float64 { return report.Median(f[name+"-"+metric]) }

func (f figures) report(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	for unit, values := range f {
		b.ReportMetric(report.Median(values), unit)
		if testing.Verbose() {
			b.Logf("%s: %.4g", unit, values)
		}
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }
