package suite

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	// tailTime is about as long as the load takes to write as much as retention deletes.
	tailTime = 6 * time.Second
	// tailRest comes before each measure. A virtual machine may give freed memory back to its host some seconds later,
	// and its disk stands still meanwhile. The row itself frees a gigabyte when it evicts the old records.
	tailRest = 6 * time.Second
	// oldBytes fill one segment of the default size, and begin the next.
	oldBytes = 1<<30 + 4<<20
	// defaultTailRate, in MB/s, is for a run that has not measured Apache Kafka's lasting rate.
	defaultTailRate = 100
)

// tail measures latencies at half of Apache Kafka's lasting rate: alone, beside a consumer of old
// records, and while retention deletes those.
func (r *Run) tail() error {
	r.upDeleting()
	batch, err := lastingBatch()
	if err != nil {
		return err
	}
	for range r.rounds("tail", r.o.Pairs) {
		r.onEach("tail", r.running, func(p peer.Peer) error {
			t := tailed{Run: r, p: p, old: r.topic(), load: load.SteadyOptions{
				Addr: p.Addr(), Topic: r.topic(), Partitions: lastingPartitions, Conns: conns, InFlight: inFlight,
				Batch: batch, BytesPerSecond: r.tailRate() * 1e6, For: r.length(tailTime),
			}}
			return t.round()
		})
	}
	return nil
}

// tailRate returns the rate of the producers in MB/s.
func (r *Run) tailRate() float64 {
	if kafka := r.Out.Find("lasting", report.LastingLoad, "throughput", peer.Kafka); kafka != nil && r.o.TailRate == 0 {
		return report.Median(kafka.Values) / 2
	}
	return cmp.Or(r.o.TailRate, defaultTailRate)
}

// tailed is one round of the row tail on one system.
type tailed struct {
	*Run
	p    peer.Peer
	old  string // the topic with the old records
	load load.SteadyOptions
}

func (t tailed) round() error {
	defer removeTopic(t.p, t.old)
	defer removeTopic(t.p, t.load.Topic)
	if err := t.prepare(); err != nil {
		return err
	}
	t.add(report.Series{Row: "tail", Case: report.TailLoad, Metric: "rate", Unit: "MB/s", System: t.p.Name()}, t.load.BytesPerSecond/1e6)
	if err := t.measure(report.Undisturbed, func(context.Context) error { return nil }); err != nil {
		return err
	}
	if err := t.evictOld(); err != nil {
		return err
	}
	if err := t.measure(report.OldReader, t.readOld); err != nil {
		return err
	}
	return t.measure(report.Deleting, t.deleteOld)
}

// prepare writes the old records, and gives the system the load for a moment, which does not count.
func (t tailed) prepare() error {
	err := load.CreateTopics(t.p.Addr(), load.Topic{Name: t.old, Partitions: 1}, load.Topic{Name: t.load.Topic, Partitions: lastingPartitions})
	if err != nil {
		return err
	}
	large, err := load.Build(load.Shape{RecordBytes: 1024, BatchBytes: 512 << 10}, 7)
	if err != nil {
		return err
	}
	if _, err := load.Saturate(load.SaturateOptions{
		Addr: t.p.Addr(), Topic: t.old, Partitions: 1, Conns: conns, InFlight: inFlight, Batch: large, AtLeast: oldBytes,
	}); err != nil {
		return err
	}
	warming := t.load
	warming.For = min(time.Second, t.load.For/4)
	_, err = load.Steady(warming)
	return err
}

// measure runs the load, and beside it a disturbance, whose context ends with the load.
func (t tailed) measure(what string, disturb func(context.Context) error) error {
	t.settle()
	time.Sleep(tailRest)
	defer t.profileFor(t.p, "tail "+what, t.load.For)()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	before := disk.StateOf(t.o.Dir)
	disturbed := make(chan error, 1)
	go func() { disturbed <- disturb(ctx) }()
	lat, err := load.Steady(t.load)
	stop()
	if err := cmp.Or(err, <-disturbed); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	after := disk.StateOf(t.o.Dir)
	s := report.Series{Row: "tail", Case: what, System: t.p.Name()}
	for _, q := range []string{"p50", "p99", "p99.9"} {
		t.addLess(s, q, "ms", lat.EndToEnd.Quantile(quantiles[q]).Seconds()*1e3)
	}
	t.addLess(s, report.LongestWait, "ms", lat.Produce.Max().Seconds()*1e3)
	switch what { // these show that the disturbance has reached the disk
	case report.OldReader:
		t.addLess(s, "read from the disk", "MB", float64(after.Read-before.Read)/1e6)
	case report.Deleting:
		t.addLess(s, "freed on the disk", "MB", float64(after.Free-before.Free+lat.Sent*int64(len(t.load.Batch.Bytes)))/1e6)
	}
	return nil
}

// readOld reads at twice the rate of the producers, like a consumer that catches up.
func (t tailed) readOld(ctx context.Context) error {
	_, err := load.Replay(ctx, load.ReplayOptions{
		Addr: t.p.Addr(), Topic: t.old, BytesPerSecond: 2 * t.load.BytesPerSecond,
		BeforePass: t.evictOld,
	})
	return err
}

func (t tailed) evictOld() error { return disk.Evict(peer.Segments(t.p, t.old)...) }

// deleteOld lets retention delete the full segment, soon after the load has begun.
func (t tailed) deleteOld(ctx context.Context) error {
	time.Sleep(100 * time.Millisecond)
	if err := load.SetTopicConfig(t.p.Addr(), t.old, "retention.bytes", "1"); err != nil {
		return err
	}
	<-ctx.Done()
	return load.CheckRetention(t.p.Addr(), t.old)
}
