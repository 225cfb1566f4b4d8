package bucket

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/memstore"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	ledPartitions = 2
	// settle is how long a load takes to reach its steady state.
	settle = 2 * time.Second
)

// onEachBroker starts a load on the topics of createLed.
func (c cluster) onEachBroker(path string, run func(addr, topic string) error) *errgroup.Group {
	g := new(errgroup.Group)
	for i, addr := range c.addrs() {
		g.Go(func() error { return run(addr, led(path, i)) })
	}
	return g
}

func (c cluster) cpuSeconds() (sum float64) {
	for _, n := range c.Nodes {
		seconds, err := peer.CPUSeconds(n.Pid())
		c.must(err)
		sum += seconds
	}
	return sum
}

func (c cluster) saturate(path string, d time.Duration) (writtenBytes float64) {
	var written atomic.Int64
	batch := c.batch(1e6)
	c.must(c.onEachBroker(path, func(addr, topic string) error {
		w, err := load.Saturate(load.SaturateOptions{Addr: addr, Topic: topic, Partitions: ledPartitions, Conns: 16, InFlight: 4, Batch: batch, For: d})
		written.Add(w.Bytes)
		return err
	}).Wait())
	return float64(written.Load())
}

func BenchmarkThroughput(b *testing.B) {
	f := figures{}
	for range *rounds {
		for _, path := range paths {
			b.Run(path, func(b *testing.B) { // a new cluster, so that the disk need not hold all rounds
				c := start(b)
				c.createLed(path, ledPartitions)
				syscall.Sync()
				c.saturate(path, regional.Keep) // the store's memory grows for so long
				cpu, sent, began := c.cpuSeconds(), c.store.SentBytes.Load(), time.Now()
				written := c.saturate(path, *length)
				f.add(path, "MB/s", written/1e6/time.Since(began).Seconds())
				f.add(path, "cpu-s/GB", (c.cpuSeconds()-cpu)/(written/1e9))
				f.add(path, "packed-%", 100*float64(c.store.SentBytes.Load()-sent)/(written*(brokers-1)))
			})
		}
	}
	b.Run("medians", func(b *testing.B) {
		b.ReportMetric(f.median(bucket, "MB/s")/f.median(direct, "MB/s"), "bucket/direct-MB/s")
		b.ReportMetric(f.median(bucket, "cpu-s/GB")/f.median(direct, "cpu-s/GB"), "bucket/direct-cpu")
		f.report(b)
	})
}

// flow starts to produce and consume bytesPerSecond, and returns when that has settled. It goes on for d.
func (c cluster) flow(path string, d time.Duration) *errgroup.Group {
	batch := c.batch(bytesPerSecond / 10 / (brokers * ledPartitions)) // as with linger.ms=100
	g := c.onEachBroker(path, func(addr, topic string) error {
		_, err := load.Steady(load.SteadyOptions{
			Addr: addr, Topic: topic, Partitions: ledPartitions, Conns: 1, InFlight: 16, Batch: batch, BytesPerSecond: bytesPerSecond / brokers, For: settle + d,
		})
		return err
	})
	c.must(wait.Sleep(c.b.Context(), settle))
	return g
}

func BenchmarkNeighbor(b *testing.B) {
	c, f := start(b), figures{}
	quiet := c.create("quiet", direct, 1, 1, 2, 3)
	measure := func(name string) {
		h, err := load.Paced(load.PacedOptions{Addr: c.addrs()[0], Topic: quiet.Name, Partitions: 1, RecordBytes: 100, PerSecond: 500, For: *length, InFlight: 5})
		c.must(err)
		f.add(name, "p50-ms", milliseconds(h.Quantile(0.5)))
		f.add(name, "p99-ms", milliseconds(h.Quantile(0.99)))
	}
	for _, path := range paths {
		c.createLed(path, ledPartitions)
		c.saturate(path, settle) // the journal grows to its full size
	}
	for range *rounds {
		syscall.Sync()
		measure("alone")
		for _, path := range paths {
			g := c.flow(path, *length)
			measure("beside-" + path)
			c.must(g.Wait())
		}
	}
	for _, path := range paths {
		b.ReportMetric(f.median("beside-"+path, "p99-ms")/f.median("alone", "p99-ms"), "beside-"+path+"/alone")
	}
	f.report(b)
}

// underFault reports the longest pause of a producer whose records are in packs when the store begins to fail. It calls
// then before it verifies the records. Each round has a new cluster, because brokers back off from a failing bucket.
func underFault(b *testing.B, fault memstore.Model, then func(cluster)) {
	const lasts = 4 * time.Second
	f := figures{}
	for range *rounds {
		c := start(b)
		c.createLed(bucket, ledPartitions)
		n, err := load.StartNumbered(c.addrs(), c.create("numbered", bucket, 1, 1, 2, 3).Name)
		c.must(err)
		b.Cleanup(n.Close)
		g := c.flow(bucket, lasts) // alone, the numbered records would be too few for a pack
		testkit.Until(b, "downloads of packs", func() bool { return c.store.SentBytes.Load() > bytesPerSecond })
		c.store.Behave(fault)
		if fault.Keep > 0 {
			packs, _ := c.store.Find("", "")
			for _, key := range packs {
				c.store.Remove(key)
			}
		}
		c.must(g.Wait(), n.AwaitAck())
		f.add("longest", "pause-ms", milliseconds(n.LongestPause()))
		then(c)
		records, err := n.Verify()
		c.must(err)
		f.add("verified", "records", float64(records))
		for _, node := range c.Nodes {
			node.Kill()
		}
	}
	f.report(b)
}

func BenchmarkHang(b *testing.B) {
	underFault(b, memstore.Model{Delay: func(string) time.Duration { return time.Hour }}, func(cluster) {})
}

func BenchmarkDeleted(b *testing.B) {
	underFault(b, memstore.Model{Delay: delay, Keep: time.Nanosecond}, func(c cluster) { c.Kill(1) })
}
