package suite

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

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
	c, producers, err := r.numberedCluster(p)
	defer closeAll(producers)
	if err != nil {
		return err
	}
	var pauses latency.Histogram
	kills := killsPerRound * r.o.Pairs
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
	return r.verify("failover", p, producers)
}

// numberedCluster starts a cluster, and for each node a producer to a topic that it leads. The caller
// closes the producers, also after an error.
func (r *Run) numberedCluster(p peer.Peer, opts ...kgo.Opt) (c peer.Cluster, producers []*load.Numbered, err error) {
	if c, err = r.startCluster(p); err != nil {
		return nil, nil, err
	}
	for i := range c {
		topic, err := r.ledTopic(c, i, 1)
		if err != nil {
			return nil, producers, err
		}
		producer, err := load.StartNumbered(c.Addrs(), topic, opts...)
		if err != nil {
			return nil, producers, err
		}
		producers = append(producers, producer)
	}
	return c, producers, nil
}

func closeAll(producers []*load.Numbered) {
	for _, p := range producers {
		p.Close()
	}
}

// restore waits until the cluster is healthy, and each node leads its topic.
func restore(producers []*load.Numbered) error {
	for _, p := range producers {
		if err := p.Restore(); err != nil {
			return err
		}
		if err := p.AwaitAck(); err != nil {
			return err
		}
	}
	return nil
}

func (r *Run) verify(row string, p peer.Peer, producers []*load.Numbered) error {
	for _, producer := range producers {
		records, err := producer.Verify()
		if err != nil {
			return err
		}
		r.logf("%s  %s has each of %d acknowledged records once and in order", row, p.Name(), records)
	}
	return nil
}

// killLeader kills c[i] in a healthy cluster and starts it again. It returns how long the
// producer of the topic that it led had to wait.
func killLeader(c peer.Cluster, producers []*load.Numbered, i int) (time.Duration, error) {
	if err := restore(producers); err != nil {
		return 0, err
	}
	killed := time.Now()
	c[i].Kill()
	if err := producers[i].AwaitAck(); err != nil {
		return 0, err
	}
	pause := time.Since(killed)
	return pause, peer.Up(c[i])
}
