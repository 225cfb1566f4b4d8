package suite

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/record"
)

// replicatedCase is the load of replicas. Each node leads a third of the partitions.
var replicatedCase = produceCase{100, 64, 12, record.None}

// replicas measures produce with acks=all and three replicas.
func (r *Run) replicas() error {
	r.down()
	defer r.down()
	batch, err := load.Build(load.Shape{RecordBytes: replicatedCase.recordBytes, BatchBytes: replicatedCase.batchKiB << 10}, 7)
	if err != nil {
		return err
	}
	var clusters []peer.Cluster
	for _, p := range r.brokers {
		c, err := r.startCluster(p)
		if err == nil {
			err = r.warmCluster(c, batch)
		}
		if err != nil {
			r.fail("replicas start of "+p.Name(), err)
			continue
		}
		clusters = append(clusters, c)
	}
	for range r.rounds("replicas", r.o.Pairs) {
		for _, c := range clusters {
			if err := r.replicasOnce(c, batch); err != nil {
				r.fail("replicas on "+c.Name(), err)
			}
		}
	}
	return nil
}

// startCluster starts three nodes of the same system as p. They end with down.
func (r *Run) startCluster(p peer.Peer) (peer.Cluster, error) {
	c, err := peer.NewCluster(p)
	if err != nil {
		return nil, err
	}
	r.running = append(r.running, c...)
	return c, c.Start()
}

// warmCluster runs both loads until the cluster has twice in a row become no faster. Three
// just-in-time compilers share the cores with the load, so they need longer than one.
func (r *Run) warmCluster(c peer.Cluster, batch load.Batch) error {
	for best, flat, tries := 0.0, 0, 0; flat < 2 && tries < 12; tries++ {
		rate, _, err := r.saturateCluster(c, batch)
		if err != nil {
			return err
		}
		if _, err := r.clusterLatency(c); err != nil {
			return err
		}
		if flat++; rate > 1.1*best {
			best, flat = rate, 0
		}
	}
	return nil
}

func (r *Run) replicasOnce(c peer.Cluster, batch load.Batch) error {
	rate, cpu, err := r.saturateCluster(c, batch)
	if err != nil {
		return err
	}
	r.add(report.Series{Row: "replicas", Case: replicatedCase.String(), Metric: "throughput", Unit: "MB/s", System: c.Name()}, rate)
	r.add(report.Series{Row: "replicas", Case: replicatedCase.String(), Metric: "CPU", Unit: "s/GB", System: c.Name(), Less: true}, cpu)
	lat, err := r.clusterLatency(c)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("%d msg/s of 100 B", replicatedPerSecond)
	for _, q := range []string{"p50", "p99"} {
		r.add(report.Series{Row: "replicas", Case: what, Metric: q, Unit: "ms", System: c.Name(), Less: true}, lat.EndToEnd.Quantile(quantiles[q]).Seconds()*1e3)
	}
	return nil
}

// ledTopic creates a topic with a replica on every node, which c[leader] leads.
func (r *Run) ledTopic(c peer.Cluster, leader, partitions int) (string, error) {
	t := load.Topic{Name: r.topic(), Partitions: partitions, Configs: map[string]string{"min.insync.replicas": "2"}}
	for i := range c {
		t.Replicas = append(t.Replicas, int32((leader+i)%len(c)+1))
	}
	return t.Name, load.CreateTopics(c[leader].Addr(), t)
}

// saturateCluster puts the load of produce on every node at once. It returns MB/s, and the CPU
// seconds of all nodes for a GB. Both count a record once, not for each replica.
func (r *Run) saturateCluster(c peer.Cluster, batch load.Batch) (rate, cpu float64, err error) {
	defer time.Sleep(deletionTime)
	partitions := replicatedCase.partitions / len(c)
	topics := make([]string, len(c))
	for i, p := range c {
		if topics[i], err = r.ledTopic(c, i, partitions); err != nil {
			return 0, 0, err
		}
		defer func() { _ = load.DeleteTopic(p.Addr(), topics[i]) }()
		if err := touch(p, topics[i], partitions); err != nil {
			return 0, 0, err
		}
	}
	settle()
	defer r.profile(c[0], "replicas")()
	var g errgroup.Group
	var bytes atomic.Int64
	before, errBefore := c.CPUSeconds()
	begin := time.Now()
	for i, p := range c {
		g.Go(func() error {
			w, err := load.Saturate(load.SaturateOptions{
				Addr: p.Addr(), Topic: topics[i], Partitions: partitions, Conns: conns, InFlight: inFlight, Batch: batch,
				For: 2 * time.Second, Limit: maxWritten / int64(len(c)*len(c)),
			})
			bytes.Add(w.PlainBytes)
			return err
		})
	}
	err = g.Wait()
	took, mb := time.Since(begin), float64(bytes.Load())/1e6
	after, errAfter := c.CPUSeconds()
	return mb / took.Seconds(), (after - before) / (mb / 1e3), errors.Join(err, errBefore, errAfter)
}

const replicatedPerSecond = 20_000

func (r *Run) clusterLatency(c peer.Cluster) (*load.Latencies, error) {
	topic, err := r.ledTopic(c, 0, 1)
	if err != nil {
		return nil, err
	}
	defer func() { _ = load.DeleteTopic(c[0].Addr(), topic) }()
	settle()
	return load.OpenLoop(load.OpenLoopOptions{
		Addr: c[0].Addr(), Topic: topic, RecordBytes: 100, PerSecond: replicatedPerSecond, For: 3 * time.Second, Skip: time.Second, InFlight: inFlight,
	})
}
