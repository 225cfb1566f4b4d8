package backup

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/seaweed"
)

var (
	tiny    = flag.Bool("tiny", false, "make every row small, to see that it works")
	outage  = flag.Duration("outage", time.Minute, "for how long the store answers 503 in the row Restore")
	buckets = flag.String("buckets", "", "a directory on another disk for the buckets; empty: beside the data")
)

const (
	topic = "events"
	// onlyOnDemand is longer than any row.
	onlyOnDemand = "backup.interval.ms=3600000"
)

func TestMain(m *testing.M) {
	defer seaweed.Stop()
	m.Run()
}

// sized returns the value of a whole run, or that of a tiny one.
func sized[T any](whole, small T) T {
	if *tiny {
		return small
	}
	return whole
}

// cluster has a bucket, and begins with restore points off.
type cluster struct {
	*testkit.Cluster
	b *testing.B
}

func start(b *testing.B, nodes int, settings ...string) cluster {
	c := cluster{testkit.Start(b, rig.Spec{Nodes: rig.Combined(nodes), Settings: settings}), b}
	testkit.AwaitBrokers(b, c.Root(), nodes)
	b.ReportMetric(0, "ns/op")
	return c
}

func directoryBucket(b *testing.B) string {
	dir, err := os.MkdirTemp(*buckets, "bucket")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = os.RemoveAll(dir) })
	return "remote.log.storage.url=file://" + dir
}

func (c cluster) must(errs ...error) {
	c.b.Helper()
	if err := errors.Join(errs...); err != nil {
		c.b.Fatal(err)
	}
}

// turnOn returns when the bucket has a point.
func (c cluster) turnOn() {
	set := exec.Command(testkit.Binary(c.b), "config", "set", "--cluster", backupreport.EnableSetting+"=true", "-b", c.Bootstrap())
	if out, err := set.CombinedOutput(); err != nil {
		c.b.Fatalf("%v: %s", err, out)
	}
	c.await(func(a backupreport.Answer) bool { return a.Succeeded > 0 })
}

// ask asks the first broker, which takes the points.
func (c cluster) ask(ctx context.Context, q backupreport.Question) (backupreport.Answer, error) {
	resp, err := q.Request().RequestWith(ctx, c.Root().SeedBrokers()[0])
	if err != nil {
		return backupreport.Answer{}, err
	}
	return backupreport.In(resp)
}

func (c cluster) await(holds func(backupreport.Answer) bool) (a backupreport.Answer) {
	testkit.Await(c.b, "a point", func(ctx context.Context) (err error) {
		if a, err = c.ask(ctx, backupreport.Question{}); err == nil && !holds(a) {
			err = fmt.Errorf("%+v", a)
		}
		return err
	})
	return a
}

// takePoint returns how many attempts have failed before one has made a whole point.
func (c cluster) takePoint() (failed int) {
	before, err := c.ask(c.b.Context(), backupreport.Question{Now: true})
	c.must(err)
	after := c.await(func(a backupreport.Answer) bool { return a.Succeeded > before.Begun })
	return int(after.Succeeded - before.Begun - 1)
}

func (c cluster) batch(sizeBytes int) load.Batch {
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: sizeBytes}, 7)
	c.must(err)
	return batch
}

func quantile(values []float64, q float64) float64 {
	return slices.Sorted(slices.Values(values))[int(q*float64(len(values)-1)+0.5)]
}

// BenchmarkRequests counts those of points that were asked for. Such a point also lists the packs, which only every tenth
// of the others does.
func BenchmarkRequests(b *testing.B) {
	const points = 5
	for _, partitions := range []int{10, sized(1000, 50)} {
		b.Run(fmt.Sprint(partitions, "-partitions"), func(b *testing.B) {
			bucket := seaweed.NewBucket(b)
			c := start(b, 1, append(bucket.Settings(), onlyOnDemand)...)
			c.must(load.CreateTopics(c.Bootstrap(), load.Topic{Name: topic, Partitions: partitions}))
			conn, err := load.Dial(c.Bootstrap())
			c.must(err)
			defer conn.Close()
			c.turnOn()
			c.takePoint()
			before := bucket.Requests()
			for range points {
				c.must(load.ProduceOnce(conn, topic, partitions, c.batch(1<<10).Bytes))
				c.takePoint()
			}
			b.ReportMetric(float64(bucket.Requests()-before)/points, "requests/point")
		})
	}
}
