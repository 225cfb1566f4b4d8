package cluster

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/types"
)

// Command returns the cluster command. format is its subcommand that works on a node's files.
func Command(a *app.App, format *cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Form a cluster, and look at it as a whole"}
	cmd.AddCommand(&cobra.Command{
		Use:   "describe",
		Short: "Show nodes, metadata quorum, features, and partitions that lack replicas",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return describe(cmd.Context(), a) },
	}, format, &cobra.Command{
		Use:   "new-id",
		Short: "Print a random id for a cluster or a directory",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			id, err := types.NewUUID(rand.Reader)
			if err != nil {
				return err
			}
			if a.JSON() {
				return a.Emit(map[string]any{"id": id})
			}
			a.Printf("%s\n", id)
			return nil
		},
	})
	return cmd
}

type description struct {
	ClusterID  string   `json:"cluster_id"`
	Controller int32    `json:"controller"`
	Brokers    []broker `json:"brokers"`
	// Fenced brokers are registered, but lead nothing and are hidden from clients.
	Fenced []broker `json:"fenced_brokers,omitempty"`
	// Partitions is nil if they could not be read.
	Partitions *partitions `json:"partitions,omitempty"`
	// Quorum is nil if the cluster does not tell.
	Quorum *evidence.Quorum `json:"quorum,omitempty"`
	// QuorumMs is how long its leader took to answer.
	QuorumMs float64         `json:"quorum_answered_ms,omitempty"`
	Features []featureLevels `json:"features,omitempty"`
	Health   *health         `json:"health,omitempty"`
}

type broker struct {
	ID   int32  `json:"id"`
	Host string `json:"host"`
	Port int32  `json:"port"`
	Rack string `json:"rack,omitempty"`
}

type featureLevels struct {
	Name  string `json:"name"`
	Level int16  `json:"level"`
	Max   int16  `json:"supported_max"`
}

func describe(parent context.Context, a *app.App) error {
	adm, err := a.Admin(parent)
	if err != nil {
		return err
	}
	defer adm.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	meta, err := adm.BrokerMetadata(ctx)
	if err != nil {
		return app.Explain(err, "", "describe the cluster")
	}
	d := description{ClusterID: meta.Cluster, Controller: meta.Controller, Brokers: []broker{}}
	d.readReplication(ctx, adm)
	for _, b := range meta.Brokers {
		row := broker{ID: b.NodeID, Host: b.Host, Port: b.Port}
		if b.Rack != nil {
			row.Rack = *b.Rack
		}
		d.Brokers = append(d.Brokers, row)
	}
	slices.SortFunc(d.Brokers, func(x, y broker) int { return int(x.ID - y.ID) })
	asked := time.Now()
	if d.Quorum, err = evidence.ReadQuorum(ctx, adm.Raw); d.Quorum != nil { // clusters with ZooKeeper have none
		d.QuorumMs = float64(time.Since(asked).Microseconds()) / 1000
	}
	silent := err != nil && (ctx.Err() != nil || kerr.IsRetriable(err))
	d.Features = features(ctx, adm)
	d.Health = readHealth(parent, a, adm, meta.Brokers.NodeIDs())
	if !a.JSON() {
		show(a, d)
		d.Health.show(a)
	} else if err := a.Emit(d); err != nil {
		return err
	}
	if silent {
		return app.Finding("no leader of the metadata quorum answers, so the brokers in the list may be down: %w", err).
			Fix("start voters until more than half of them run")
	}
	return nil
}

func features(ctx context.Context, adm *app.Admin) []featureLevels {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "tidemark-cli", "1"
	resp, err := req.RequestWith(ctx, adm.Raw)
	if err != nil || resp.ErrorCode != 0 {
		return nil
	}
	var out []featureLevels
	for _, s := range resp.SupportedFeatures {
		f := featureLevels{Name: s.Name, Max: s.MaxVersion}
		for _, l := range resp.FinalizedFeatures {
			if l.Name == s.Name {
				f.Level = l.MaxVersionLevel
			}
		}
		out = append(out, f)
	}
	slices.SortFunc(out, func(x, y featureLevels) int { return strings.Compare(x.Name, y.Name) })
	return out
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
		a.Printf("feature %s=%d (up to %d)%s\n", f.Name, f.Level, f.Max, f.release())
	}
	showNodes(a, d)
	showPartitions(a, d.Partitions)
}
