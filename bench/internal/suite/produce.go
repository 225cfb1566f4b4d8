package suite

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// conns and inFlight stand for four producers with Kafka's default of five requests
	// in flight.
	conns    = 4
	inFlight = 5
	// maxWritten ends a measure before there are so many dirty pages that the kernel
	// slows writers down. Otherwise the measure would show the speed of the disk.
	maxWritten = 3 << 29
	// produceTime is long enough to include work that a broker puts off: the fsyncs of replicated
	// after a second, and a checkpoint that empties the journal.
	produceTime = 2 * time.Second
	// deletionTime is ample for a broker to remove some gigabytes, even if it does that in small steps.
	deletionTime = 20 * time.Second
	// freeingTime is ample for freeing the largest topic of a run.
	freeingTime = 20 * time.Second
)

// produceCase is one point in the grid of produce.
type produceCase struct {
	recordBytes, batchKiB, partitions int
	codec                             record.Codec
	perRequest                        int // partitions in each request; 0 means one
}

// goalCases are the loads that have a goal in bench/README.md. They run on one node and on three.
var goalCases = []produceCase{
	{100, 16, 16, record.None, 0}, {100, 16, 16, record.None, 4}, {100, 16, 16, record.None, 16},
	{100, 64, 16, record.None, 0}, {100, 1, 1000, record.None, 50},
}

func (c produceCase) String() string {
	size := fmt.Sprintf("%d B", c.recordBytes)
	if c.recordBytes == 1024 {
		size = "1 KiB"
	}
	name := fmt.Sprintf("%s in %d KiB, %d p, %s", size, c.batchKiB, c.partitions, c.codec)
	if c.perRequest > 1 {
		name += fmt.Sprintf(", %d a request", c.perRequest)
	}
	return name
}

// asked returns those of the cases that the run was asked for.
func (r *Run) asked(cases []produceCase) []produceCase {
	return slices.DeleteFunc(slices.Clone(cases), func(c produceCase) bool { return !strings.Contains(c.String(), r.o.Case) })
}

// allProduceCases returns the cases of this kind of run. A published run varies one value
// at a time, -full measures the whole grid, and the shorter runs those with a goal.
func (r *Run) allProduceCases() []produceCase {
	var all []produceCase
	if r.o.Full {
		for _, size := range []int{100, 1024} {
			for _, batch := range []int{16, 64, 256} {
				for _, partitions := range []int{1, 16, 256} {
					for _, codec := range []record.Codec{record.None, record.LZ4, record.Zstd} {
						all = append(all, produceCase{size, batch, partitions, codec, 0})
					}
				}
			}
		}
		return all
	}
	if r.short() {
		return goalCases
	}
	return slices.Concat(goalCases, []produceCase{
		{1024, 256, 16, record.None, 0}, {100, 64, 1, record.None, 0}, {100, 64, 256, record.None, 0},
		{100, 64, 16, record.LZ4, 0}, {100, 256, 16, record.None, 0}, {100, 64, 16, record.Zstd, 0},
	})
}

// produce measures the throughput of producers in bursts, and the CPU that it costs the broker.
func (r *Run) produce() error {
	r.up()
	return r.produceOn(singles(r.running), r.allProduceCases(), names{row: "produce", cpuRow: "cpu", cpuCase: "produce "})
}

// singles makes each node a cluster of one.
func singles(nodes []peer.Peer) []peer.Cluster {
	var all []peer.Cluster
	for _, p := range nodes {
		all = append(all, peer.Cluster{p})
	}
	return all
}

// names say where the figures of a load go: the rates into row, and the CPU into cpuRow, with
// cpuCase in front of the case.
type names struct{ row, cpuRow, cpuCase string }

// produceOn measures the cases on all systems in turn.
func (r *Run) produceOn(systems []peer.Cluster, cases []produceCase, to names) error {
	cases = r.asked(cases)
	for round := range r.rounds(to.row, r.o.Pairs) {
		for _, c := range cases {
			if r.over(to.row + " from " + c.String() + " on") {
				return nil
			}
			batch, err := load.Build(load.Shape{RecordBytes: c.recordBytes, BatchBytes: c.batchKiB << 10, Codec: c.codec}, 7)
			if err != nil {
				return err
			}
			for _, s := range systems {
				w, err := r.produceOnce(s, c, batch, round)
				if err != nil {
					r.fail(fmt.Sprintf("%s %v on %s", to.row, c, s.Name()), err)
					continue
				}
				r.addWorkOf(s.Name(), c.String(), to, w)
			}
		}
	}
	return nil
}

// produceOnce measures a case on new topics. Before the first round, it warms the system with it.
func (r *Run) produceOnce(s peer.Cluster, c produceCase, batch load.Batch, round int) (work, error) {
	if round == 0 {
		if err := r.warmProduce(s, c, batch, 0); err != nil {
			return work{}, err
		}
	}
	t, err := r.newTarget(s, c)
	defer t.remove()
	if err != nil {
		return work{}, err
	}
	defer r.profile(s[0], fmt.Sprintf("produce %v on %d", c, len(s)))()
	return t.saturate(batch, r.length(produceTime))
}

func (r *Run) addWorkOf(system, what string, to names, w work) {
	r.add(report.Series{Row: to.row, Case: what, Metric: "throughput", Unit: "MB/s", System: system}, w.megabytesPerSecond())
	r.add(report.Series{Row: to.cpuRow, Case: to.cpuCase + what, Metric: "CPU", Unit: "s/GB", System: system, Less: true},
		w.cpuSeconds/(float64(w.bytes)/1e9))
}

// touch writes one record to each partition. The first append to a new log costs Apache
// Kafka two fsyncs, which produce does not measure.
func touch(p peer.Peer, topic string, partitions int) error {
	b, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 1, Codec: record.None}, 1)
	if err != nil {
		return err
	}
	c, err := load.Dial(p.Addr())
	if err != nil {
		return err
	}
	defer c.Close()
	return load.ProduceOnce(c, topic, partitions, b.Bytes)
}

// target is the topics of a case: one for each node, which leads its share of the partitions.
type target struct {
	s          peer.Cluster
	c          produceCase
	topics     []string
	partitions int // of each topic
}

// newTarget creates the topics, and writes to each partition once. Even after an error, the caller
// removes them.
func (r *Run) newTarget(s peer.Cluster, c produceCase) (*target, error) {
	t := &target{s: s, c: c, partitions: (c.partitions + len(s) - 1) / len(s)}
	for i, p := range s {
		topic := r.topic()
		if !isCeiling(p) {
			var err error
			if topic, err = r.ledTopic(s, i, t.partitions); err != nil {
				return t, err
			}
		}
		t.topics = append(t.topics, topic)
		if err := touch(p, topic, t.partitions); err != nil {
			return t, err
		}
	}
	r.settle()
	return t, nil
}

// saturate puts the load on every node at once. The bytes count a record once, not for each
// replica, and the CPU is that of all nodes.
func (t *target) saturate(batch load.Batch, long time.Duration) (work, error) {
	return onAllNodes(t.s, func(i int) (int64, error) {
		w, err := load.Saturate(load.SaturateOptions{
			Addr: t.s[i].Addr(), Topic: t.topics[i], Partitions: t.partitions, PerRequest: t.c.perRequest, Conns: conns, InFlight: inFlight,
			Batch: batch, For: long, Limit: maxWritten / int64(len(t.s)*len(t.s)),
		})
		return w.PlainBytes, err
	})
}

// remove deletes the topics, and waits until their logs are gone.
func (t *target) remove() {
	if isCeiling(t.s[0]) {
		t.replace()
		return
	}
	for i, topic := range t.topics {
		_ = load.DeleteTopic(t.s[i].Addr(), topic)
	}
	awaitRemoval(t.s, t.c.partitions, t.topics...)
}

// replace makes a ceiling remove its files, which it does when it sees another topic. Otherwise
// the kernel would write them out during the measure of another system.
func (t *target) replace() { _ = touch(t.s[0], topicPrefix+"none", 1) }

// awaitRemoval waits until the logs of deleted topics have left the disks, since their removal
// would disturb the next measure. The wait has a limit.
func awaitRemoval(c peer.Cluster, partitions int, topics ...string) {
	const pause = 50 * time.Millisecond
	deadline := time.Now().Add(deletionTime + time.Duration(partitions)*10*time.Millisecond)
	for _, p := range c {
		for _, topic := range topics {
			for peer.HasLogs(p, topic) && time.Now().Before(deadline) {
				time.Sleep(pause)
			}
		}
		for until := time.Now().Add(freeingTime); peer.FreesLogs(p) && time.Now().Before(until); {
			time.Sleep(pause)
		}
	}
	time.Sleep(2 * pause) // the kernel frees the pages when the last descriptor is closed
}

// onAllNodes runs a load for each node at the same time, and adds up their bytes and CPU.
func onAllNodes(s peer.Cluster, do func(node int) (bytes int64, err error)) (work, error) {
	var g errgroup.Group
	var bytes atomic.Int64
	before, errBefore := s.CPUSeconds()
	begin := time.Now()
	for i := range s {
		g.Go(func() error {
			n, err := do(i)
			bytes.Add(n)
			return err
		})
	}
	err := g.Wait()
	w := work{bytes: bytes.Load(), took: time.Since(begin)}
	after, errAfter := s.CPUSeconds()
	w.cpuSeconds = after - before
	return w, errors.Join(err, errBefore, errAfter)
}
