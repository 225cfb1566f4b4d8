package bucket

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/link"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/traffic"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/wait"
)

var producer = flag.String("producer", "", "configs that replace those of the guide, such as linger.ms=50")

const (
	guideConfigs     = "batch.size=1000000 linger.ms=100 max.request.size=16777216 buffer.memory=268435456"
	recordBytes      = 1000
	recordsPerSecond = bytesPerSecond / recordBytes
	// warmUp lets the JVM compile the producer, and the brokers probe the bucket.
	warmUp = 5 * time.Second
)

var steadyState = regexp.MustCompile(`steady state.* (\d+) ms 50th.* (\d+) ms 99th`)

// counted is a cluster whose nodes reach each other through proxies.
type counted struct {
	cluster
	linkBytes *atomic.Int64
}

func startCounted(b *testing.B) counted {
	linkBytes := new(atomic.Int64)
	connect := func(from, to int) {
		l, err := net.Listen("tcp", link.Addr(from))
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { l.Close() })
		go link.Serve(l.(*net.TCPListener), to, 0, linkBytes)
	}
	return counted{start(b, func(n *rig.Node) error { return peer.Reroute(n, connect) }), linkBytes}
}

func BenchmarkSteady(b *testing.B) {
	for _, keys := range [][2]string{{"keyless", ""}, {"keyed", "--key-distribution random --record-key-range 100000"}} {
		b.Run(keys[0], func(b *testing.B) {
			testkit.NeedJava(b)
			c, f := startCounted(b), figures{}
			for round := range *rounds {
				for _, path := range paths {
					c.measure(f, path, c.create(fmt.Sprint(path, round), path, 6), keys[1])
				}
			}
			f.report(b)
		})
	}
}

func (c counted) measure(f figures, path string, t load.Topic, flags string) {
	const margin = 2 * time.Second // the count of the traffic must end before the load
	records := func(d time.Duration) int64 { return int64(d.Seconds() * recordsPerSecond) }
	args := fmt.Sprintf("--bootstrap-server %s --topic %s --record-size %d --throughput %d --warmup-records %d --num-records %d %s --command-property %s %s",
		c.Bootstrap(), t.Name, recordBytes, records(time.Second), records(warmUp), records(warmUp+*length+margin), flags, guideConfigs, *producer)
	g, ctx := errgroup.WithContext(c.b.Context())
	var out string
	g.Go(func() (err error) {
		if out, err = testkit.KafkaTool(c.b, "producer-perf-test", strings.Fields(args)...); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	if wait.Until(ctx, 100*time.Millisecond, func() (bool, error) { return c.count(t).records >= float64(records(warmUp)), nil }) == nil {
		c.measureTraffic(f, path, t)
	}
	c.must(g.Wait())
	match := steadyState.FindStringSubmatch(out)
	if match == nil {
		c.b.Fatalf("no result in: %s", out)
	}
	for i, metric := range []string{"p50-ms", "p99-ms"} {
		ms, err := strconv.ParseFloat(match[i+1], 64)
		c.must(err)
		f.add(path, metric, ms)
	}
}

type counts struct{ records, linkBytes, storeBytes, puts, gets float64 }

func (c counted) count(t load.Topic) counts {
	records, err := load.CountRecords(c.addrs(), t)
	c.must(err)
	return counts{float64(records), float64(c.linkBytes.Load()), float64(c.store.SentBytes.Load()), float64(c.store.Puts.Load()), float64(c.store.Gets.Load())}
}

func (c counted) measureTraffic(f figures, path string, t load.Topic) {
	before, began := c.count(t), time.Now()
	out, err := exec.Command(testkit.Binary(c.b), "cluster", "traffic", "--json", "--sample", length.String(), "-b", c.Bootstrap()).Output()
	after, seconds := c.count(t), time.Since(began).Seconds()
	var shown traffic.Report
	c.must(err, json.Unmarshal(out, &shown))

	producedBytes, linkBytes := (after.records-before.records)*recordBytes, after.linkBytes-before.linkBytes
	f.add(path, "MB/s", producedBytes/seconds/1e6)
	f.add(path, "links-%", 100*linkBytes/(producedBytes*(brokers-1)))
	shownBytes := (shown.Total.Replication.CrossZone + shown.Total.ViaBucket) * seconds
	f.add(path, "shown/counted-bytes", shownBytes/(linkBytes+after.storeBytes-before.storeBytes))
	if path == bucket {
		puts, gets, prices := after.puts-before.puts, after.gets-before.gets, traffic.ListPrices()
		f.add(path, "$/GB", (puts*prices.PutsPer1000+gets*prices.GetsPer1000)/1000/(producedBytes/(1<<30)))
		f.add(path, "shown/counted-puts", shown.Bucket.PutsPerSecond*seconds/puts)
		f.add(path, "shown/counted-gets", shown.Bucket.GetsPerSecond*seconds/gets)
	}
}
