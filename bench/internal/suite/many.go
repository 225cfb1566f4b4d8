package suite

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

const (
	manyTopics = 10
	manyEach   = 1000
)

// many measures ten thousand partitions on one node. It leaves the brokers to the row large-group.
func (r *Run) many() error {
	const row = "many-partitions"
	r.up()
	r.large = map[string][]string{}
	few := r.topic()
	started := slices.DeleteFunc(slices.Clone(r.brokers), func(p peer.Peer) bool { return !slices.Contains(r.running, p) })
	systems := r.onEach(row, started, func(p peer.Peer) error { return r.grow(p, few) })
	if r.o.Time == 0 {
		r.addIdle(systems, "10,000 partitions, idle")
	}
	// Each round has a topic of its own, so that each includes the first records of its partitions.
	for round := range r.rounds(row, min(r.o.Pairs, manyTopics)) {
		systems = r.onEach(row, systems, func(p peer.Peer) error {
			topic := r.large[p.Name()][round]
			if err := r.paced(p, report.ManyActive, topic, manyEach); err != nil {
				return err
			}
			return r.oneAtATime(p, topic, round)
		})
		if err := r.addFsync(); err != nil {
			return err
		}
	}
	if r.o.Time > 0 {
		return nil
	}
	r.idleConsumers(r.onEach(row, systems, func(p peer.Peer) error { return r.paced(p, "1 of 10,000 partitions active", few, 1) }))
	return nil
}

// addFsync measures what strict cannot avoid.
func (r *Run) addFsync() error {
	r.settle()
	h, err := disk.Fsyncs(r.o.Dir, 1000)
	if err != nil {
		return err
	}
	for _, q := range []string{"p50", "p99"} {
		r.addLess(report.Series{Row: "disk", Case: report.OneFsync, System: peer.Disk}, q, "ms", h.Quantile(quantiles[q]).Seconds()*1e3)
	}
	return nil
}

// grow measures a small topic, and then creates the large ones. Apache Kafka stays as warm as it is.
// Tidemark begins anew, so that its memory is that of the partitions and not of earlier rows.
func (r *Run) grow(p peer.Peer, few string) error {
	if p.Name() != peer.Kafka {
		p.Kill()
		if err := peer.Start(p); err != nil {
			return err
		}
	}
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: few, Partitions: 10}); err != nil {
		return err
	}
	if err := r.paced(p, "1 of 10 partitions active", few, 1); err != nil {
		return err
	}
	at := time.Now()
	if err := r.createLarge(p); err != nil {
		return err
	}
	r.add(report.Series{Row: "many-partitions", Case: "create 10,000 partitions", Metric: "time", Unit: "s", System: p.Name(), Less: true}, time.Since(at).Seconds())
	return nil
}

// createLarge creates ten topics of a thousand partitions, and notes them in r.large.
func (r *Run) createLarge(p peer.Peer) error {
	topics := make([]string, manyTopics)
	for i := range topics {
		topics[i] = r.topic()
		if err := load.CreateTopics(p.Addr(), load.Topic{Name: topics[i], Partitions: manyEach}); err != nil {
			return err
		}
		r.stillWorking()
	}
	r.large[p.Name()] = topics
	return nil
}

// paced measures the latency of 1,000 single messages per second.
func (r *Run) paced(p peer.Peer, what, topic string, partitions int) error {
	r.settle()
	h, err := load.Paced(load.PacedOptions{
		Addr: p.Addr(), Topic: topic, Partitions: partitions, RecordBytes: 100, PerSecond: 1000, InFlight: 50,
		For: r.length(4 * time.Second),
	})
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	r.addWaits(p, what, h)
	return nil
}

// oneAtATime measures the latency of a producer that waits for each record. Every partition of the topic has a record
// already.
func (r *Run) oneAtATime(p peer.Peer, topic string, round int) error {
	r.settle()
	if round == 0 {
		err := r.untilWarm(p, 0, func() (float64, error) {
			h, err := load.OneAtATime(p.Addr(), topic, manyEach, time.Second)
			if err != nil {
				return 0, err
			}
			return 1 / h.Quantile(.5).Seconds(), nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", report.OneAtATime, err)
		}
	}
	h, err := load.OneAtATime(p.Addr(), topic, manyEach, r.length(produceTime))
	if err != nil {
		return fmt.Errorf("%s: %w", report.OneAtATime, err)
	}
	r.addWaits(p, report.OneAtATime, h)
	return nil
}

func (r *Run) addWaits(p peer.Peer, what string, h *latency.Histogram) {
	s := report.Series{Row: "many-partitions", Case: what, System: p.Name()}
	for _, q := range []string{"p50", "p99", "max"} {
		r.addLess(s, "produce "+q, "ms", h.Quantile(quantiles[q]).Seconds()*1e3)
	}
}

// idleConsumers measures the brokers while ten consumers of each wait for records, on a thousand
// partitions each.
func (r *Run) idleConsumers(systems []peer.Peer) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	systems = r.onEach("many-partitions", systems, func(p peer.Peer) error {
		for _, topic := range r.large[p.Name()] {
			cl, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
			if err != nil {
				return err
			}
			wg.Go(func() {
				defer cl.Close()
				for ctx.Err() == nil {
					cl.PollFetches(ctx)
				}
			})
		}
		return nil
	})
	time.Sleep(2 * quiet) // until the fetch sessions exist
	r.addCores(systems, report.Series{Row: "many-partitions", Case: "10,000 idle partitions, 10 consumers"}, 2*r.calm())
}
