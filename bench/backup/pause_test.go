package backup

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

const (
	holdMetric = "tidemark_backup_hold_seconds"
	// longestHoldMs is when a broker lets its appends go on by itself, and the attempt fails.
	longestHoldMs = 50
)

// BenchmarkPause lets one cluster grow. A single broker would hold for almost no time, because it waits for nobody.
func BenchmarkPause(b *testing.B) {
	c := start(b, 3, directoryBucket(b), onlyOnDemand)
	c.must(load.CreateTopics(c.Nodes[0].Bootstrap(), load.Topic{Name: topic, Partitions: 1, Replicas: []int32{1, 2, 3}}))
	c.turnOn()
	each, topics := sized(1000, 20), 0
	for _, want := range []int{1, sized(30, 2)} {
		for ; topics < want; topics++ {
			c.createIdle(load.Topic{Name: fmt.Sprint("idle-", topics), Partitions: each})
		}
		c.takePoint() // it begins the chains of the new partitions
		unix.Sync()   // the new directories are not to be written during the measure
		waitsWithout := c.produceDuring(func() { time.Sleep(sized(10*time.Second, time.Second)) })
		var holdsMs []float64
		waits := c.produceDuring(func() { holdsMs = c.measureHolds(sized(300, 5), 90*time.Second) })
		size := fmt.Sprint("@", topics*each)
		b.ReportMetric(float64(len(holdsMs)), "attempts"+size)
		b.ReportMetric(quantile(holdsMs, 0.5), "hold-p50-ms"+size)
		b.ReportMetric(quantile(holdsMs, 0.99), "hold-p99-ms"+size)
		b.ReportMetric(slices.Max(holdsMs), "hold-max-ms"+size)
		b.ReportMetric(waits.Quantile(0.99).Seconds()*1000, "producer-p99-ms"+size)
		b.ReportMetric(waitsWithout.Quantile(0.99).Seconds()*1000, "without-points-p99-ms"+size)
	}
}

// createIdle gives each partition one replica. A point looks only at leaders, and followers take long to create.
func (c cluster) createIdle(t load.Topic) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: t.Name, NumPartitions: int32(t.Partitions), ReplicationFactor: 1}}
	resp, err := req.RequestWith(c.b.Context(), c.Root())
	c.must(err)
	if created := resp.Topics[0]; created.ErrorCode != 0 {
		c.b.Fatalf("create %s: error %d", t.Name, created.ErrorCode)
	}
	c.must(load.AwaitServed(c.Rig.Addrs(c.Rig.BetweenBrokers()), t))
}

// produceDuring returns how long a producer has waited for its acknowledgements.
func (c cluster) produceDuring(work func()) (waits *latency.Histogram) {
	var isDone atomic.Bool
	defer isDone.Store(true)
	var producer errgroup.Group
	producer.Go(func() (err error) {
		waits, err = load.Paced(load.PacedOptions{
			Addr: c.Nodes[0].Bootstrap(), Topic: topic, Partitions: 1, RecordBytes: 100, PerSecond: 500, For: time.Hour, InFlight: 50,
			Until: isDone.Load,
		})
		return err
	})
	work()
	isDone.Store(true)
	c.must(producer.Wait())
	return waits
}

// measureHolds takes one point after the other.
func (c cluster) measureHolds(points int, within time.Duration) (holdsMs []float64) {
	for began := time.Now(); len(holdsMs) < points && time.Since(began) < within; {
		holdsMs = append(holdsMs, slices.Repeat([]float64{longestHoldMs}, c.takePoint())...)
		longest := 0.0
		for _, n := range c.Nodes {
			longest = max(longest, c.metric(n.Admin, holdMetric))
		}
		holdsMs = append(holdsMs, longest*1000)
	}
	return holdsMs
}

// metric asks for one metric alone, because those of all partitions would take the cores.
func (c cluster) metric(admin, name string) float64 {
	resp, err := http.Get("http://" + admin + "/metrics?name[]=" + name)
	c.must(err)
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	c.must(err)
	found := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindSubmatch(page)
	if found == nil {
		c.b.Fatalf("%s does not show %s", admin, name)
	}
	value, err := strconv.ParseFloat(string(found[1]), 64)
	c.must(err)
	return value
}
