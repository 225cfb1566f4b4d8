package suite

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

var quantiles = map[string]float64{"p50": .5, "p90": .9, "p99": .99, "p99.9": .999, "p99.99": .9999, "max": 1}

// latency measures the latency of messages at a fixed rate.
func (r *Run) latency() error {
	r.up()
	r.latencyOn(singles(slices.DeleteFunc(slices.Clone(r.running), isCeiling)), "latency", 1000, 20_000, 100_000)
	return nil
}

// latencyOn measures all systems in turn, at each of the rates.
func (r *Run) latencyOn(systems []peer.Cluster, row string, rates ...int) {
	for round := range r.rounds(row+", fixed rates", r.o.Pairs) {
		for _, rate := range rates {
			what := report.AtRate(rate)
			if !strings.Contains(what, r.o.Case) || r.over(row+" at "+what) {
				continue
			}
			for _, c := range systems {
				var err error
				if round == 0 {
					err = r.warmLatency(c, rate, 0)
				}
				if err == nil {
					err = r.addLatency(c, report.Series{Row: row, Case: what, System: c.Name(), Less: true}, rate)
				}
				if err != nil {
					r.fail(fmt.Sprintf("%s at %s on %s", row, what, c.Name()), err)
				}
			}
		}
	}
}

// warmLatency gives a system the load until its median has stopped falling, and Apache Kafka for at least jvmTime.
func (r *Run) warmLatency(c peer.Cluster, rate int, jvmTime time.Duration) error {
	return r.untilWarm(c[0], jvmTime, func() (float64, error) {
		lat, _, err := r.latencyOnce(c, rate, warmTurn(c[0]))
		if err != nil {
			return 0, err
		}
		return 1 / lat.EndToEnd.Quantile(.5).Seconds(), nil
	})
}

// addLatency measures one system at one rate.
func (r *Run) addLatency(c peer.Cluster, s report.Series, rate int) error {
	long := 4 * time.Second
	if r.o.Quick {
		long = 3 * time.Second
	}
	lat, cores, err := r.latencyOnce(c, rate, r.length(long))
	if err != nil {
		return err
	}
	for _, q := range report.Quantiles {
		s.Metric, s.Unit = q, "ms"
		r.add(s, lat.EndToEnd.Quantile(quantiles[q]).Seconds()*1e3)
	}
	s.Metric, s.Unit = "CPU", "cores"
	r.add(s, cores)
	return nil
}

func (r *Run) latencyOnce(c peer.Cluster, rate int, long time.Duration) (lat *load.Latencies, cores float64, err error) {
	topic, err := r.ledTopic(c, 0, 1)
	if err != nil {
		return nil, 0, err
	}
	defer awaitRemoval(c, 1, topic)
	defer func() { _ = load.DeleteTopic(c[0].Addr(), topic) }()
	if err := touch(c[0], topic, 1); err != nil { // Apache Kafka's followers may need more than a second to begin
		return nil, 0, err
	}
	r.settle()
	defer r.profile(c[0], fmt.Sprintf("latency %d on %d", rate, len(c)))()
	before, errBefore := c.CPUSeconds()
	lat, err = load.OpenLoop(load.OpenLoopOptions{
		Addr: c[0].Addr(), Topic: topic, RecordBytes: 100, PerSecond: rate, For: long, Skip: min(time.Second, long/3), InFlight: inFlight,
	})
	after, errAfter := c.CPUSeconds()
	return lat, (after - before) / long.Seconds(), errors.Join(err, errBefore, errAfter)
}
