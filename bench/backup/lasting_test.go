package backup

import (
	"context"
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/bench/internal/load"
)

const (
	lastingPartitions = 16
	conns             = 4
	uploadedMetric    = "tidemark_backup_uploaded_bytes_total"
)

// BenchmarkLasting gives each measure a new node and a new bucket. Off and on take turns, and the second round begins with on.
func BenchmarkLasting(b *testing.B) {
	var offRate, onRate float64
	for i, isOn := range sized([]bool{false, true, true, false}, []bool{false, true}) {
		b.Run(fmt.Sprint(i+1, map[bool]string{false: "-off", true: "-on"}[isOn]), func(b *testing.B) {
			rate := measureLasting(b, isOn)
			if isOn {
				onRate += rate
			} else {
				offRate += rate
			}
		})
	}
	b.Run("ratio", func(b *testing.B) {
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(onRate/offRate, "on/off")
	})
}

// measureLasting returns the MB a second that are written and read while retention deletes.
func measureLasting(b *testing.B, isOn bool) float64 {
	segmentBytes := sized[int64](16<<20, 1<<20)
	keptBytes := 3 * segmentBytes
	c := start(b, 1, directoryBucket(b), "backup.interval.ms=1000", "log.retention.check.interval.ms=500", "log.segment.delete.delay.ms=100")
	addr := c.Bootstrap()
	configs := map[string]string{"segment.bytes": fmt.Sprint(segmentBytes), "retention.bytes": fmt.Sprint(keptBytes)}
	c.must(load.CreateTopics(addr, load.Topic{Name: topic, Partitions: lastingPartitions, Configs: configs}))
	if isOn {
		c.turnOn()
	}
	unix.Sync() // so that no measure pays for the one before

	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	lag := &load.Lag{MaxBytes: 4 * segmentBytes}
	followed := make(chan error, 1)
	go func() { followed <- load.Follow(ctx, addr, topic, lastingPartitions, conns, lag) }()
	o := load.SaturateOptions{
		Addr: addr, Topic: topic, Partitions: lastingPartitions, PerRequest: lastingPartitions / conns, Conns: conns, InFlight: 5,
		Batch: c.batch(16 << 10), AtLeast: lastingPartitions * (keptBytes + segmentBytes), Lag: lag,
	}
	leadIn, err := load.Saturate(o)
	c.must(err)
	o.For, o.AtLeast = sized(12*time.Second, 2*time.Second), 0
	measured, err := load.Saturate(o)
	stop()
	c.must(err, <-followed, load.CheckRetention(addr, topic))

	rate := float64(measured.Bytes) / 1e6 / measured.Took.Seconds()
	b.ReportMetric(rate, "MB/s")
	if isOn {
		b.ReportMetric(c.metric(c.Nodes[0].Admin, uploadedMetric)/float64(leadIn.Bytes+measured.Bytes), "uploaded/written")
	}
	return rate
}
