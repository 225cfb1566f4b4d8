package suite

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

// killsPerRound makes 30 kills in a published run.
const killsPerRound = 6

// failover measures the time from kill -9 of a leader to the next acknowledged record.
func (r *Run) failover() error {
	r.down()
	for _, p := range r.brokers {
		if r.over("failover on " + p.Name()) {
			continue
		}
		if err := r.failoverOf(p); err != nil {
			r.fail("failover on "+p.Name(), err)
		}
	}
	return nil
}

// failoverOf kills the nodes in turn, so some kills hit the active controller as well.
func (r *Run) failoverOf(p peer.Peer) error {
	defer r.down()
	c, err := r.startCluster(p)
	if err != nil {
		return err
	}
	producers := make([]*load.Numbered, len(c))
	for i := range c {
		topic, err := r.ledTopic(c, i, 1)
		if err != nil {
			return err
		}
		if producers[i], err = load.StartNumbered(c.Addrs(), topic); err != nil {
			return err
		}
		defer producers[i].Close()
	}
	var pauses latency.Histogram
	kills := killsPerRound * r.o.Pairs
	if r.spares(p, peer.Kafka) { // each takes it half a minute
		kills = 1
	}
	for kill := range kills {
		pause, err := killLeader(c, producers, kill%len(c))
		if err != nil {
			return fmt.Errorf("kill %d: %w", kill+1, err)
		}
		pauses.Add(pause)
		r.add(report.Series{Row: "failover", Case: "each kill", Metric: "pause", Unit: "s", System: p.Name(), Less: true}, pause.Seconds())
	}
	for _, q := range []string{"p50", "p90", "max"} {
		if kills == 1 {
			break
		}
		r.add(report.Series{Row: "failover", Case: fmt.Sprint(kills, " kills"), Metric: q, Unit: "s", System: p.Name(), Less: true}, pauses.Quantile(quantiles[q]).Seconds())
	}
	for _, producer := range producers {
		records, err := producer.Verify()
		if err != nil {
			return err
		}
		r.logf("failover  %s has each of %d acknowledged records once and in order", p.Name(), records)
	}
	return nil
}

// killLeader kills c[i] in a healthy cluster and starts it again. It returns how long the
// producer of the topic that it led had to wait.
func killLeader(c peer.Cluster, producers []*load.Numbered, i int) (time.Duration, error) {
	for _, p := range producers {
		if err := p.Restore(); err != nil {
			return 0, err
		}
		if err := p.AwaitAck(); err != nil {
			return 0, err
		}
	}
	killed := time.Now()
	c[i].Kill()
	if err := producers[i].AwaitAck(); err != nil {
		return 0, err
	}
	pause := time.Since(killed)
	return pause, peer.Up(c[i])
}
