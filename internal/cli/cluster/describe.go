package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

type description struct {
	ClusterID  string           `json:"cluster_id"`
	Controller int32            `json:"controller"`
	Brokers    []cluster.Broker `json:"brokers"`
	// Fenced brokers are registered, but lead nothing and are hidden from clients.
	Fenced []cluster.Broker `json:"fenced_brokers,omitempty"`
	// Partitions is nil if they could not be read.
	Partitions *partitions `json:"partitions,omitempty"`
	// Quorum is nil if the cluster does not tell.
	Quorum *cluster.Quorum `json:"quorum,omitempty"`
	// QuorumMs is how long its leader took to answer.
	QuorumMs float64           `json:"quorum_answered_ms,omitempty"`
	Features []cluster.Feature `json:"features,omitempty"`
	Health   *health           `json:"health,omitempty"`
	// Gaps is what could not be read.
	Gaps cover.Gaps `json:"gaps"`
}

func describe(parent context.Context, a *app.App) error {
	cl, err := a.Client(parent)
	if err != nil {
		return err
	}
	defer cl.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	from := cluster.New(cl, a.Timeout)
	nodes, err := from.Nodes(ctx)
	if err != nil {
		return app.Explain(err, "", "describe the cluster")
	}
	d := description{ClusterID: nodes.ID, Controller: nodes.Controller, Brokers: nodes.Brokers}
	// The quorum may take all the time that there is, so it is asked beside the rest.
	var asking sync.WaitGroup
	var quorumErr error
	asking.Go(func() {
		asked := time.Now()
		if d.Quorum, quorumErr = from.Quorum(ctx); quorumErr == nil {
			d.QuorumMs = float64(time.Since(asked).Microseconds()) / 1000
		}
	})
	d.Gaps = append(cover.Gaps{}, d.readReplication(ctx, from)...)
	d.Features, _ = from.Features(ctx) // they are shown if the cluster tells
	d.Health = readHealth(ctx, from, nodes)
	d.Gaps = append(d.Gaps, d.Health.gaps...)
	asking.Wait()
	leaderless := false
	if quorumErr != nil && !cluster.Unsupported(quorumErr) { // clusters with ZooKeeper have none
		gap := cluster.GapOf("the metadata quorum", quorumErr)
		if leaderless = gap.Cause == cover.Silent || kerr.IsRetriable(quorumErr); !leaderless {
			d.Gaps = append(d.Gaps, gap)
		}
	}
	end := app.Ending{
		Verdict: cover.Judge(cover.Of(leaderless, d.Gaps...), func(leaderless bool) bool { return leaderless }),
		JSON:    d, Text: func() { show(a, d); d.Health.show(a) },
	}
	if leaderless {
		end.Finding = "no leader of the metadata quorum answers, so the brokers in the list may be down: " + quorumErr.Error()
		end.Fix = "start voters until more than half of them run"
	}
	return a.End(end)
}

func show(a *app.App, d description) {
	a.Printf("cluster %s\n", d.ClusterID)
	if q := d.Quorum; q != nil {
		a.Printf("metadata quorum: leader %d, epoch %d, voters %s, observers %s, high watermark %d, answered in %.1f ms\n",
			q.Leader, q.LeaderEpoch, app.Ints(q.Voters), app.Ints(q.Observers), q.HighWatermark, d.QuorumMs)
		for _, b := range q.Behind(time.Now().UnixMilli()) {
			a.Printf("voter %d does not follow the leader\n", b.Voter)
		}
	}
	for _, f := range d.Features {
		a.Printf("feature %s=%d (up to %d)%s\n", f.Name, f.Level, f.Max, release(f))
	}
	showNodes(a, d)
	showPartitions(a, d.Partitions)
}
