package suite

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	lastingTime       = 30 * time.Second
	lastingPartitions = 16
	// lastingSegment is small, so that retention has something to delete within a measure. All partitions
	// fill at the same pace, so it deletes 1 GiB at once, which is one segment of the default size.
	lastingSegment = 64 << 20
	diskTime       = 8 * time.Second
	promiseTime    = 4 * time.Second
)

func lastingBatch() (load.Batch, error) {
	return load.Build(load.Shape{RecordBytes: 100, BatchBytes: 16 << 10}, 7)
}

// lastingPlan describes one measure of the lasting load.
type lastingPlan struct {
	configs map[string]string // of the topic
	// leadInBytes are written before the measure, so that retention deletes from its start. 0: it does not delete.
	leadInBytes int64
	// The measure ends when it has both this length and these bytes. Without a length there is only the lead-in.
	long     time.Duration
	minBytes int64
}

// planLasting lets retention keep as much as makes the kernel write, and measures until that much has been replaced.
// A shorter measure has everything smaller in proportion, and no least size.
func planLasting(long time.Duration, backgroundBytes, freeBytes int64) lastingPlan {
	part := min(long.Seconds()/lastingTime.Seconds(), 1)
	segment := max(int64(part*lastingSegment), lastingSegment/4)
	plan := lastingPlan{long: long}
	kept := max(min(int64(part*float64(backgroundBytes)), freeBytes/4), lastingPartitions*segment)
	plan.leadInBytes = kept + lastingPartitions*segment
	plan.configs = map[string]string{
		"segment.bytes": fmt.Sprint(segment), "retention.bytes": fmt.Sprint(kept / lastingPartitions),
	}
	if long >= lastingTime {
		plan.minBytes = kept
	}
	return plan
}

func (r *Run) wholePlan() (lastingPlan, error) {
	background, err := disk.DirtyBackgroundBytes()
	return planLasting(r.length(lastingTime), background, disk.StateOf(r.o.Dir).Free), err
}

// growing measures a topic that has no old segments yet. That is the lead-in of lasting, so a run with both rows
// has these figures already.
func (r *Run) growing() error {
	if slices.ContainsFunc(r.Out.Series, func(s *report.Series) bool { return s.Row == "growing" }) {
		return nil
	}
	r.upDeleting()
	plan, err := r.wholePlan()
	if err != nil {
		return err
	}
	plan.long = 0
	for range r.rounds("growing", r.o.Pairs) {
		r.onEach("growing", r.running, func(p peer.Peer) error { return r.addLasting("growing", p, plan) })
	}
	return nil
}

// lasting measures the rate that a broker keeps up while retention deletes and a consumer reads. The disk
// takes its turn in each round.
func (r *Run) lasting() error {
	r.upDeleting()
	plan, err := r.wholePlan()
	if err != nil {
		return err
	}
	for range r.rounds("lasting", r.o.Pairs) {
		r.onEach("lasting", r.running, func(p peer.Peer) error { return r.addLasting("lasting", p, plan) })
		if !r.wanted(peer.Disk) {
			continue
		}
		r.settle()
		rate, err := disk.Rate(r.o.Dir, r.length(diskTime))
		if err != nil {
			return err
		}
		r.add(report.Series{Row: "disk", Case: report.NewBlocks, Metric: "throughput", Unit: "MB/s", System: peer.Disk}, rate/1e6)
	}
	return nil
}

// samePromise compares strict with an Apache Kafka that fsyncs before it acknowledges. Nothing waits
// in the page cache then, so a short measure is enough.
func (r *Run) samePromise() error {
	r.upDeleting()
	const row = "same-promise"
	systems := slices.DeleteFunc(slices.Clone(r.running), func(p peer.Peer) bool { return p.Name() == peer.Replicated })
	for round := range r.rounds(row, r.o.Pairs) {
		r.onEach(row, systems, func(p peer.Peer) error {
			plan := lastingPlan{long: r.length(promiseTime), configs: map[string]string{"durability": "strict"}}
			if p.Name() == peer.Kafka {
				plan.configs = map[string]string{"flush.messages": "1"}
			}
			if p.Name() == peer.Kafka && round == 0 { // the other rows have not warmed its fsyncs
				if _, err := r.lastingOnce(row, p, plan); err != nil {
					return err
				}
			}
			return r.addLasting(row, p, plan)
		})
	}
	return nil
}

// warmLasting warms a system with the producers and the consumer of lasting. A fetch that waits for records takes
// paths through a JVM's code that other loads do not.
func (r *Run) warmLasting(p peer.Peer) error {
	return r.untilWarm(p, jvmWarmTime, func() (float64, error) {
		got, err := r.lastingOnce("warming", p, lastingPlan{long: warmTurn(p)})
		return got.measure.megabytesPerSecond(), err
	})
}

// lasted is the result of a lastingPlan.
type lasted struct{ leadIn, measure written }

// written is one phase of a lastingPlan. It has no bytes if the plan lacks that phase.
type written struct {
	work
	diskBytes int64 // written to the device meanwhile
}

func (r *Run) addLasting(row string, p peer.Peer, plan lastingPlan) error {
	got, err := r.lastingOnce(row, p, plan)
	if err != nil {
		return err
	}
	r.addWritten("growing", p, got.leadIn)
	r.addWritten(row, p, got.measure)
	return nil
}

func (r *Run) addWritten(row string, p peer.Peer, got written) {
	if got.bytes == 0 {
		return
	}
	s := report.Series{Row: row, Case: report.LastingLoad, System: p.Name()}
	r.addCosts(s, got.work)
	if got.diskBytes > 0 {
		r.addLess(s, "to the disk", "bytes for each", float64(got.diskBytes)/float64(got.bytes))
	}
}

// addLess records a figure of which less is better.
func (r *Run) addLess(s report.Series, metric, unit string, value float64) {
	r.add(report.Series{Row: s.Row, Case: s.Case, Metric: metric, Unit: unit, System: s.System, Less: true}, value)
}

func (r *Run) lastingOnce(row string, p peer.Peer, plan lastingPlan) (lasted, error) {
	topic := r.topic()
	defer removeTopic(p, topic)
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: lastingPartitions, Configs: plan.configs}); err != nil {
		return lasted{}, err
	}
	if err := touch(p, topic, lastingPartitions); err != nil {
		return lasted{}, err
	}
	r.settle()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	followed := make(chan error, 1)
	lag := &load.Lag{MaxBytes: lastingSegment}
	go func() { followed <- load.Follow(ctx, p.Addr(), topic, lastingPartitions, conns, lag) }()
	got, err := r.writeLasting(row, p, topic, plan, lag)
	stop()
	return got, cmp.Or(err, <-followed)
}

func (r *Run) writeLasting(row string, p peer.Peer, topic string, plan lastingPlan, lag *load.Lag) (got lasted, err error) {
	batch, err := lastingBatch()
	if err != nil {
		return got, err
	}
	o := load.SaturateOptions{
		Addr: p.Addr(), Topic: topic, Partitions: lastingPartitions, PerRequest: lastingPartitions / conns,
		Conns: conns, InFlight: inFlight, Batch: batch, AtLeast: plan.leadInBytes, Lag: lag,
	}
	if got.leadIn, err = r.writePhase(p, o); err != nil || plan.long == 0 {
		return got, err
	}
	r.stillWorking()
	o.For = plan.long
	o.AtLeast = plan.minBytes
	defer r.profileFor(p, row, plan.long)()
	got.measure, err = r.writePhase(p, o)
	if err != nil || plan.leadInBytes == 0 {
		return got, err
	}
	return got, load.CheckRetention(p.Addr(), topic)
}

func (r *Run) writePhase(p peer.Peer, o load.SaturateOptions) (got written, err error) {
	before := disk.StateOf(r.o.Dir)
	got.work, err = onAllNodes(peer.Cluster{p}, func(int) (int64, error) {
		w, err := load.Saturate(o)
		return w.Bytes, err
	})
	got.diskBytes = disk.StateOf(r.o.Dir).Written - before.Written
	return got, err
}

// removeTopic deletes a topic of a few partitions, and waits until its logs are gone.
func removeTopic(p peer.Peer, topic string) {
	if load.DeleteTopic(p.Addr(), topic) == nil {
		awaitRemoval(peer.Cluster{p}, lastingPartitions, topic)
	}
}
