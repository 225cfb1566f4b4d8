package suite

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

// scaled is a run of idle-partitions or huge-node.
type scaled struct {
	*Run
	row, system string
	each        int          // partitions of a topic
	idle        []load.Topic // that are created so far
}

// scale runs a row once, on Tidemark with its default durability if the run has that. Creating the
// directories takes too long for more systems or rounds. A quick run has a tenth of the partitions.
func (r *Run) scale(row string, each int, measure func(*scaled, peer.Peer) error) error {
	r.down()
	defer r.down()
	defer func() { // removing so many directories would look like a row that hangs
		for _, p := range r.running {
			p.Kill()
			peer.SetAside(p)
		}
	}()
	if r.o.Quick {
		each /= 10
	}
	for _, name := range []string{peer.Strict, peer.Replicated, peer.Other} {
		if i := slices.IndexFunc(r.brokers, func(p peer.Peer) bool { return p.Name() == name }); i >= 0 {
			return measure(&scaled{Run: r, row: row, system: name, each: each}, r.brokers[i])
		}
	}
	r.Out.Absent[row] = "it measures only Tidemark"
	return nil
}

func (s *scaled) note(what, metric string, value float64, unit string) {
	s.add(report.Series{Row: s.row, Case: what, Metric: metric, Unit: unit, System: s.system, Less: true}, value)
}

// grow adds idle topics.
func (s *scaled) grow(c peer.Cluster, topics int) error {
	for range topics {
		t := load.Topic{Name: s.topic(), Partitions: s.each}
		if err := load.CreateSpread(c.Addrs(), t); err != nil {
			return err
		}
		s.idle = append(s.idle, t)
		s.stillWorking()
	}
	return load.AwaitInSync(c[0].Addr(), s.idle[len(s.idle)-topics:]...)
}

func (s *scaled) size() string { return fmt.Sprintf("%d partitions", len(s.idle)*s.each) }

// idlePartitions measures what 30,000 partitions that nobody uses cost the rest of a cluster.
func (r *Run) idlePartitions() error { return r.scale("idle-partitions", 3000, (*scaled).besideIdle) }

func (s *scaled) besideIdle(p peer.Peer) error {
	c, err := s.startCluster(p)
	if err != nil {
		return err
	}
	if s.o.Brief {
		if err := s.grow(c, 10); err != nil {
			return err
		}
		return s.rest(c)
	}
	busy := make([]string, len(c))
	for i := range c {
		if busy[i], err = s.ledTopic(c, i, 1); err != nil {
			return err
		}
	}
	alone, err := s.recordCost(c, busy[0], "alone")
	if err == nil {
		err = s.grow(c, 9)
	}
	if err == nil {
		err = s.growUnderLoad(c, busy[0])
	}
	if err == nil {
		err = s.rest(c)
	}
	if err != nil {
		return err
	}
	beside, err := s.recordCost(c, busy[0], "beside "+s.size())
	if err != nil {
		return err
	}
	s.note("beside "+s.size()+", to alone", "CPU for a record", beside/alone, "times")
	if err := s.kill(c, busy, false); err != nil {
		return err
	}
	return s.kill(c, busy, true)
}

// trickle sends single records to a topic that c[0] leads.
func trickle(c peer.Cluster, topic string, long time.Duration, until func() bool) (*latency.Histogram, error) {
	return load.Paced(load.PacedOptions{
		Addr: c[0].Addr(), Topic: topic, Partitions: 1, RecordBytes: 100, PerSecond: tricklePerSecond, For: long, InFlight: 50, Until: until,
	})
}

const (
	tricklePerSecond = 500
	// costPeriod has two checkpoints of each kind.
	costPeriod = 10 * time.Second
)

// recordCost returns the CPU seconds that all nodes together take for an acknowledged record.
func (s *scaled) recordCost(c peer.Cluster, topic, what string) (float64, error) {
	if _, err := trickle(c, topic, time.Second, nil); err != nil {
		return 0, err
	}
	defer s.profile(c[0], s.row+" "+what)()
	before, err1 := c.CPUSeconds()
	_, err2 := trickle(c, topic, costPeriod, nil)
	after, err3 := c.CPUSeconds()
	if err := errors.Join(err1, err2, err3); err != nil {
		return 0, err
	}
	cost := (after - before) / (tricklePerSecond * costPeriod.Seconds())
	s.note(what, "CPU for a record", cost*1e3, "ms")
	return cost, nil
}

// growUnderLoad adds one idle topic, and records the longest wait of a producer of another one.
func (s *scaled) growUnderLoad(c peer.Cluster, topic string) error {
	var done atomic.Bool
	var g errgroup.Group
	what := fmt.Sprintf("creating %d partitions", s.each)
	g.Go(func() error {
		waits, err := trickle(c, topic, 5*time.Minute, done.Load)
		if err == nil {
			s.note(what, "longest wait of another topic", waits.Quantile(quantiles["max"]).Seconds(), "s")
		}
		return err
	})
	began := time.Now()
	err := s.grow(c, 1)
	took := time.Since(began)
	time.Sleep(2 * time.Second) // the followers may still be at it
	done.Store(true)
	if err = errors.Join(err, g.Wait()); err == nil {
		s.note(what, "time", took.Seconds(), "s")
	}
	return err
}

// rest records the CPU and the memory of the idle node that takes most. It needs several rounds, because one garbage
// collection of such a heap costs more CPU than ten idle seconds.
func (s *scaled) rest(c peer.Cluster) error {
	s.settle()
	time.Sleep(quiet)
	for range s.rounds(s.row+", idle", min(s.o.Pairs, report.LeastRounds)) {
		if err := s.restOnce(c); err != nil {
			return err
		}
	}
	return nil
}

func (s *scaled) restOnce(c peer.Cluster) error {
	defer s.profileFor(c[0], s.row+" idle", costPeriod)()
	cpu, rss := make([]float64, len(c)), make([]float64, len(c))
	var g errgroup.Group
	for i, p := range c {
		g.Go(func() (err error) {
			if cpu[i], err = cores(p.PID(), costPeriod); err == nil {
				rss[i], err = peer.RSSMiB(p.PID())
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	s.note(s.size()+", idle", report.IdleCPU, 100*slices.Max(cpu), "% of a core")
	s.note(s.size()+", idle", "memory", slices.Max(rss), "MiB")
	return nil
}

// kill kills the active controller, or another node. It records when the others serve all partitions, and
// have acknowledged a record for the topic that it led. The other node is started again.
func (s *scaled) kill(c peer.Cluster, busy []string, controller bool) error {
	active, err := load.ActiveController(c[0].Addr())
	if err != nil {
		return err
	}
	i, what := int(active)%len(c), "kill -9 of a broker"
	if controller {
		i, what = int(active)-1, "kill -9 of the active controller"
	}
	producer, err := load.StartNumbered(c.Addrs(), busy[i])
	if err != nil {
		return err
	}
	defer producer.Close()
	if err := errors.Join(producer.Restore(), producer.AwaitAck()); err != nil {
		return err
	}
	killed := time.Now()
	c[i].Kill()
	var acked time.Duration
	var g errgroup.Group
	g.Go(func() error {
		defer func() { acked = time.Since(killed) }()
		return producer.AwaitAck()
	})
	err = load.AwaitServed(slices.Delete(c.Addrs(), i, i+1), s.idle...)
	served := time.Since(killed)
	if err = errors.Join(err, g.Wait()); err != nil {
		return err
	}
	s.note(what, "until all have a leader", served.Seconds(), "s")
	s.note(what, "until the next ack", acked.Seconds(), "s")
	if controller {
		return nil
	}
	began := time.Now()
	if err := peer.Up(c[i]); err != nil {
		return err
	}
	if err := load.AwaitInSync(c[i].Addr(), s.idle...); err != nil {
		return err
	}
	s.note(what, "from its start until it is in sync", time.Since(began).Seconds(), "s")
	time.Sleep(quiet) // it gets its partitions back
	return nil
}

// hugeNode measures the memory and the restart of one node with 100,000 partitions.
func (r *Run) hugeNode() error { return r.scale("huge-node", 5000, (*scaled).huge) }

func (s *scaled) huge(p peer.Peer) error {
	s.running = append(s.running, p)
	if err := peer.Start(p); err != nil {
		return err
	}
	_, batch, err := s.oneBatch(p, 1)
	if err != nil {
		return err
	}
	c := peer.Cluster{p}
	if err := s.grow(c, 1); err != nil {
		return err
	}
	used := s.idle[0]
	if _, err := load.AwaitAck(p.Addr(), used.Name, used.Partitions, batch, time.Minute); err != nil {
		return err
	}
	began := time.Now()
	if err := s.grow(c, 19); err != nil {
		return err
	}
	s.note(fmt.Sprintf("creating %d partitions", 19*s.each), "time", time.Since(began).Seconds(), "s")
	if err := errors.Join(s.rest(c), s.scrape(p), s.peak(p, "until the kill")); err != nil {
		return err
	}
	killed := time.Now()
	p.Kill()
	if err := peer.Up(p); err != nil {
		return err
	}
	if _, err := load.AwaitAck(p.Addr(), used.Name, 1, batch, time.Minute); err != nil {
		return err
	}
	if err := load.AwaitServed(c.Addrs(), s.idle...); err != nil {
		return err
	}
	s.note("kill -9 with "+s.size(), "until all are served", time.Since(killed).Seconds(), "s")
	if ends, err := load.Ends(p.Addr(), used.Name, used.Partitions); err != nil || slices.Contains(ends, 0) {
		return errors.Join(errors.New("an acknowledged record is missing after the kill"), err)
	}
	return s.peak(p, "after the restart")
}

func (s *scaled) peak(p peer.Peer, when string) error {
	mib, err := peer.StatusMiB(p.PID(), "VmHWM")
	if err == nil {
		s.note(s.size()+", "+when, "peak memory", mib, "MiB")
	}
	return err
}

// scrape reads the metrics once, as Prometheus does.
func (s *scaled) scrape(p peer.Peer) error {
	addr, _ := peer.Admin(p)
	began := time.Now()
	resp, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		return errors.Join(fmt.Errorf("the metrics were not read: %s", resp.Status), err)
	}
	s.note("metrics of "+s.size(), "time", time.Since(began).Seconds(), "s")
	return nil
}
