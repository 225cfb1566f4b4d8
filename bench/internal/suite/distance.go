package suite

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/link"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// linkDelay is the time that a byte takes from one node to another.
const linkDelay = time.Millisecond

var distanceRates = []int{1000, 20_000}

// distantCluster is three nodes with linkDelay between them.
type distantCluster struct {
	peer.Cluster
	links *peer.Links
}

// distance measures the latency from producer to consumer on three nodes with a delay between them.
func (r *Run) distance() error {
	r.down()
	defer r.down()
	r.Out.Settings["The proxy between the nodes of the row distance"] = []string{linkSettings(linkDelay)}
	var clusters []distantCluster
	for _, p := range r.brokers {
		nodes, links, err := peer.NewDistantCluster(p)
		if err != nil {
			return err
		}
		defer links.Stop()
		c := distantCluster{nodes, links}
		if err := r.startDistant(c); err != nil {
			r.fail("distance start of "+p.Name(), err)
			continue
		}
		clusters = append(clusters, c)
	}
	for round := range r.rounds("distance", r.o.Pairs) {
		for _, rate := range distanceRates {
			what := report.AtRate(rate)
			if !strings.Contains(what, r.o.Case) || r.over("distance at "+what) {
				continue
			}
			for _, c := range clusters {
				if err := r.addDistant(c, rate, round); err != nil {
					r.fail(fmt.Sprintf("distance at %s on %s", what, c.Name()), err)
				}
			}
		}
	}
	return nil
}

func linkSettings(delay time.Duration) string {
	if link.HasPriority() {
		return fmt.Sprintf("%v each way, with a real-time priority", delay)
	}
	return fmt.Sprintf("%v each way, without a real-time priority, so a system that keeps the cores busy gets more", delay)
}

// startDistant starts a cluster, whose nodes end with down. Apache Kafka is warmed with the load of the row, because a
// burst would leave out the code in which fetches wait.
func (r *Run) startDistant(c distantCluster) error {
	if err := c.links.Start(r.o.Self, linkDelay); err != nil {
		return err
	}
	r.running = append(r.running, c.Cluster...)
	if err := c.Start(); err != nil || c.Name() != peer.Kafka {
		return err
	}
	return r.warmLatency(c.Cluster, distanceRates[len(distanceRates)-1], jvmWarmTime)
}

// addDistant measures one system at one rate, and the round trip of its links under that load.
func (r *Run) addDistant(c distantCluster, rate, round int) error {
	if round == 0 {
		if err := r.warmLatency(c.Cluster, rate, 0); err != nil {
			return err
		}
	}
	s := report.Series{Row: "distance", Case: report.AtRate(rate), System: c.Name(), Less: true}
	endProbe := c.links.Probe()
	err := r.addLatency(c.Cluster, s, rate)
	roundTrips, probeErr := endProbe()
	if err = cmp.Or(err, probeErr); err != nil {
		return err
	}
	p50 := r.Out.Find(s.Row, s.Case, "p50", s.System).Values
	if last := p50[len(p50)-1]; last < 2*linkDelay.Seconds()*1e3 {
		return fmt.Errorf("records arrived after %.2f ms, which is less than a round trip, so the nodes bypass the proxy", last)
	}
	for _, q := range []string{"p50", "p99"} {
		r.addLess(s, report.RoundTrip+q, "ms", roundTrips.Quantile(quantiles[q]).Seconds()*1e3)
	}
	return nil
}
