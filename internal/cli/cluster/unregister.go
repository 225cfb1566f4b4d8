package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func unregisterCommand(a *app.App) *cobra.Command {
	var yes, force, controller bool
	cmd := &cobra.Command{
		Use:   "unregister BROKER",
		Short: "Make the cluster forget a broker or a controller that has stopped",
		Long: "Removes the registration of a broker. Until then it counts as down, and may be given replicas of new topics.\n" +
			"It is refused while the broker runs, or holds replicas. It takes no vote away.\n" +
			"\"tidemark change plan remove-node\" does all of that in order.\n\n" +
			"With --controller it removes the registration of a controller, which Kafka's tools list until then.\n" +
			"That is refused while the controller is a voter, and needs metadata.version 33 (Kafka 4.4).",
		Example: "  tidemark cluster unregister 4 --yes\n  tidemark cluster unregister 7 --controller",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 31)
			if err != nil {
				return app.Usage("%q is not the id of a node", args[0])
			}
			if controller {
				return unregisterController(cmd.Context(), a, int32(id), yes)
			}
			return unregister(cmd.Context(), a, int32(id), yes, force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "although partitions still name it as a replica; it can then never lead them as a complete one")
	cmd.Flags().BoolVar(&controller, "controller", false, "the id is that of a controller")
	cmd.MarkFlagsMutuallyExclusive("force", "controller")
	app.BindYes(cmd, &yes, "do not ask")
	return cmd
}

func unregister(ctx context.Context, a *app.App, id int32, yes, force bool) error {
	registered := false
	check := func(ctx context.Context, from *cluster.Reader) (err error) {
		registered, err = mayUnregister(ctx, from, id, force)
		return err
	}
	if !yes {
		if err := a.WithReader(ctx, check); err != nil {
			return err
		}
		if registered {
			if err := a.Confirm(fmt.Sprintf("Unregister broker %d?", id), fmt.Sprintf("unregistering broker %d", id)); err != nil {
				return err
			}
			yes = true
		}
	}
	return a.WithReader(ctx, func(ctx context.Context, from *cluster.Reader) error {
		if err := check(ctx, from); err != nil { // the answer may have taken a while
			return err
		}
		text := "broker %d is not registered\n"
		if registered = registered && yes; registered {
			if err := from.Unregister(ctx, id); err != nil {
				return app.From(err)
			}
			text = "unregistered broker %d\n"
		}
		if a.JSON() {
			return a.Emit(map[string]any{"broker": id, "unregistered": registered})
		}
		a.Printf(text, id)
		return nil
	})
}

// mayUnregister returns an error if a broker must stay, and whether it is registered.
func mayUnregister(ctx context.Context, from *cluster.Reader, id int32, force bool) (bool, error) {
	read, err := from.Layout(ctx, nil)
	if err != nil {
		return false, app.Explain(err, "", "describe the cluster")
	}
	layout, hidden := read.Seen()
	if slices.Contains(layout.IDs(), id) {
		return false, app.Refused("broker %d runs, and would register again", id).Fix("see \"tidemark change plan remove-node %d\"", id)
	}
	known, unseen := from.Registered(ctx).Seen()
	if len(unseen) > 0 {
		return false, app.Undecided(unseen)
	}
	if known.Told && !slices.ContainsFunc(known.Fenced, func(b cluster.Broker) bool { return b.ID == id }) {
		return false, nil
	}
	var held []cluster.TopicPartition
	for _, t := range layout.Topics {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, id) {
				held = append(held, cluster.TopicPartition{Topic: t.Name, Partition: p.ID})
			}
		}
	}
	switch {
	case force:
	case len(held) > 0:
		return false, app.Refused("broker %d holds %s, first one of %s", id, words.Of(len(held), "replica"), held[0].String()).
			Fix("move them away with \"tidemark change plan remove-node %d\"", id)
	case len(hidden) > 0:
		return false, app.Undecided(hidden)
	}
	return true, nil
}

func unregisterController(ctx context.Context, a *app.App, id int32, yes bool) error {
	hasNoVote := func(ctx context.Context, from *cluster.Reader) error {
		q, err := from.Quorum(ctx)
		if err != nil {
			return app.Explain(err, "", "describe the quorum")
		}
		if q.Voter(id) != nil {
			return app.Refused("controller %d is a voter", id).Fix("take its vote first, with \"tidemark cluster voters remove %d\"", id)
		}
		return nil
	}
	if !yes {
		if err := a.WithReader(ctx, hasNoVote); err != nil {
			return err
		}
		if err := a.Confirm(fmt.Sprintf("Unregister controller %d?", id), fmt.Sprintf("unregistering controller %d", id)); err != nil {
			return err
		}
	}
	return a.WithReader(ctx, func(ctx context.Context, from *cluster.Reader) error {
		if err := hasNoVote(ctx, from); err != nil {
			return err
		}
		was, err := from.UnregisterController(ctx, id)
		switch {
		case cluster.Unsupported(err):
			return app.Refused("%v", err).Fix("a controller can be unregistered from metadata.version 33 (Kafka 4.4) on")
		case err != nil:
			return app.From(err)
		case a.JSON():
			return a.Emit(map[string]any{"controller": id, "unregistered": was})
		case was:
			a.Printf("unregistered controller %d; if it still runs, it registers again\n", id)
		default:
			a.Printf("controller %d is not registered\n", id)
		}
		return nil
	})
}
