package serve

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/node/config"
)

// Member is what "cluster join" and "cluster recover" need of the server. An error with config.ErrRefused means that
// the request was wrong.
type Member interface {
	// Join prepares the data directories for the cluster that the settings name. It waits until ctx ends.
	Join(ctx context.Context, cfg config.ServerConfig, j config.Join) (clusterID string, outcome config.JoinOutcome, err error)
	// Recover makes a stopped node the only voter, if confirm returns nil.
	Recover(ctx context.Context, cfg config.ServerConfig, confirm func(config.Recovery) error) (config.Recovery, error)
}

// joinTimeout replaces the default of --timeout, because the other machines may still be starting.
const joinTimeout = 10 * time.Minute

// JoinCommand returns the join command of "tidemark cluster".
func JoinCommand(a *app.App, node Member) *cobra.Command {
	var src config.ServerSources
	var users []string
	var j config.Join
	cmd := &cobra.Command{
		Use:   "join",
		Short: "Prepare a node to join a cluster, to replace a dead node, or to found a cluster",
		Long: "Prepare a node to join a cluster, and then start it with \"tidemark server\". The command asks the controllers in\n" +
			"controller.quorum.bootstrap.servers for the cluster's id, and formats the node. A controller adds itself to the voters\n" +
			"once its server has caught up. On a node that is formatted already, it does nothing.\n\n" +
			"If no cluster answers, the first listed controller founds one, but only while this command runs on all the others.\n\n" +
			"With --replace, the node takes the id of one that is gone for good. The command refuses while the old process is\n" +
			"alive, and first lists the partitions that had no other complete replica. It waits 10 minutes, or --timeout.",
		Example: `  tidemark cluster join --config server.properties && tidemark server --config server.properties
  tidemark cluster join --config server.properties --replace`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := load(cmd, src)
			if err != nil {
				return err
			}
			if j.Format, err = completeFormat(j.Format, users, src, &cfg); err != nil {
				return err
			}
			timeout := joinTimeout
			if cmd.Flags().Changed("timeout") {
				timeout = a.Timeout
			}
			ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("still waiting after %v", timeout))
			defer cancel()
			return runJoin(ctx, a, node, cfg, j)
		},
	}
	settingsFlags(cmd, &src)
	f := cmd.Flags()
	f.BoolVar(&j.Replace, "replace", false, "take the id of a node that is gone for good, if the cluster has one")
	f.StringVar(&j.Format.ClusterID, "cluster-id", "", "join only the cluster with this `ID`, or give it to a new one")
	f.StringArrayVar(&users, "add-scram", nil, "a first `USER` of a new cluster, as SCRAM-SHA-512=[name=N,password=P]; only the founder's count")
	return cmd
}

// joined is the result of a join.
type joined struct {
	ClusterID string             `json:"cluster_id"`
	NodeID    int32              `json:"node_id"`
	Outcome   config.JoinOutcome `json:"outcome"`
	// OnlyCopies counts the partitions that had no other complete replica. Partitions may name fewer.
	OnlyCopies int      `json:"only_copies"`
	Partitions []string `json:"partitions"`
}

var outcomeWords = map[config.JoinOutcome]string{
	config.JoinUnchanged: "node %d belongs to cluster %s already; nothing was changed",
	config.JoinNewDisk:   "node %d belongs to cluster %s already; its empty directories are formatted",
	config.JoinFounded:   "node %d has founded cluster %s; start it, and the others join",
	config.JoinJoined:    "node %d is formatted for cluster %s; start it",
	config.JoinReplaced:  "node %d takes the place of the old one in cluster %s; start it",
}

func runJoin(ctx context.Context, a *app.App, node Member, cfg config.ServerConfig, j config.Join) (err error) {
	out := joined{NodeID: cfg.NodeID, Partitions: []string{}}
	j.Waiting = func(reason string) { a.Note("waiting: %s", reason) }
	j.Losing = func(count int, names []string) {
		out.OnlyCopies, out.Partitions = count, names
		a.Note("the old node %d had the only complete replica of %s. Their records are lost unless its data directories are here; docs/voters.md says how they get a leader again",
			cfg.NodeID, partitionsInWords(count, names))
	}
	if out.ClusterID, out.Outcome, err = node.Join(ctx, cfg, j); err != nil {
		return memberError(fmt.Errorf("node %d has not joined: %w", cfg.NodeID, err))
	}
	if a.JSON() {
		return a.Emit(out)
	}
	a.Printf(outcomeWords[out.Outcome]+"\n", out.NodeID, out.ClusterID)
	return nil
}

// shownPartitions is how many partitions a message names.
const shownPartitions = 20

func partitionsInWords(count int, names []string) string {
	names = names[:min(len(names), shownPartitions)]
	if count > len(names) {
		return fmt.Sprintf("%s and %d more partitions", strings.Join(names, ", "), count-len(names))
	}
	return strings.Join(names, ", ")
}

// memberError gives an error of a Member its exit code and its hint.
func memberError(err error) error {
	if errors.Is(err, config.ErrRefused) {
		return app.Refused("%w", err)
	}
	return app.Failed("%w", err)
}
