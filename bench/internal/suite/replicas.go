package suite

import (
	"errors"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

// replicas repeats the loads that have a goal on three nodes, with three replicas.
func (r *Run) replicas() error {
	r.down()
	defer r.down()
	var clusters []peer.Cluster
	for _, p := range r.brokers {
		c, err := r.startCluster(p)
		if err == nil {
			err = r.warm(c)
		}
		if err != nil {
			r.fail("replicas start of "+p.Name(), err)
			continue
		}
		clusters = append(clusters, c)
	}
	to := names{row: "replicas", cpuRow: "replicas"}
	if r.o.Brief {
		return r.produceOn(clusters, []produceCase{goalCases[0], goalCases[len(goalCases)-1]}, to)
	}
	err := r.produceOn(clusters, goalCases, to)
	r.latencyOn(clusters, "replicas", 1000, 20_000)
	return errors.Join(err, r.fetchOnClusters(clusters))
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

// ledTopic creates a topic with a replica on every node, which c[leader] leads.
func (r *Run) ledTopic(c peer.Cluster, leader, partitions int) (string, error) {
	t := load.Topic{Name: r.topic(), Partitions: partitions}
	if len(c) > 1 {
		t.Configs = map[string]string{"min.insync.replicas": "2"}
		for i := range c {
			t.Replicas = append(t.Replicas, int32((leader+i)%len(c)+1))
		}
	}
	return t.Name, load.CreateTopics(c[leader].Addr(), t)
}

// fetchOnClusters reads from all three nodes at once, with 1 MiB a partition.
func (r *Run) fetchOnClusters(clusters []peer.Cluster) error {
	const what = "fetch, 1024 KiB a partition"
	if !strings.Contains(what, r.o.Case) {
		return nil
	}
	filled := make([][]fetched, len(clusters))
	for i, c := range clusters {
		for node := range c {
			f, err := r.fillOn(c, node)
			if err != nil {
				return err
			}
			filled[i] = append(filled[i], f)
		}
	}
	r.settle()
	for round := range r.rounds("replicas, fetch", r.o.Pairs) {
		for i, c := range clusters {
			w, err := r.warmed(c[0], round, func(long time.Duration) (work, error) {
				for _, f := range filled[i] {
					if err := f.cache(); err != nil {
						return work{}, err
					}
				}
				return onAllNodes(c, func(node int) (int64, error) {
					got, err := filled[i][node].drain(1<<20, long)
					return got.Bytes, err
				})
			})
			if err != nil {
				return err
			}
			r.addWorkOf(c.Name(), what, names{row: "replicas", cpuRow: "replicas"}, w)
		}
	}
	return nil
}
