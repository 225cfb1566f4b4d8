package group

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/groups"
	"github.com/tidemark-io/tidemark/internal/text/moment"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

type resetOptions struct {
	topics    []string
	allTopics bool
	to        string
	execute   bool
}

func resetCommand(a *app.App) *cobra.Command {
	var o resetOptions
	cmd := &cobra.Command{
		Use:   "reset NAME --to WHERE (--topic TOPIC[:PARTITIONS] | --all-topics)",
		Short: "Move the offsets of a group without members; shows the plan unless --yes is given",
		Example: "  tidemark group reset billing --topic orders --to start\n" +
			"  tidemark group reset billing --topic orders:0,3 --to 2026-11-30T12:00:00Z --yes\n" +
			"  tidemark group reset billing --all-topics --to -100 --yes",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteGroups,
		RunE:              func(cmd *cobra.Command, args []string) error { return reset(cmd.Context(), a, args[0], o) },
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.topics, "topic", nil, "`TOPIC[:PARTITION,...]` to move in; may be repeated")
	f.BoolVar(&o.allTopics, "all-topics", false, "move in all topics that the group has offsets in")
	f.StringVar(&o.to, "to", "", "`WHERE`: start, end, an offset, +N or -N from the committed offset, or a time: "+moment.Forms)
	bindExecute(cmd, &o.execute)
	_ = cmd.MarkFlagRequired("to")
	cmd.MarkFlagsMutuallyExclusive("topic", "all-topics")
	return cmd
}

// bindExecute adds --yes to a command that shows its plan by default.
func bindExecute(cmd *cobra.Command, execute *bool) {
	app.BindYes(cmd, execute, "do it")
	cmd.Flags().Bool("dry-run", false, "only show what would be done (the default)")
	cmd.MarkFlagsMutuallyExclusive("yes", "execute", "apply", "dry-run")
}

func reset(ctx context.Context, a *app.App, group string, o resetOptions) error {
	to, err := groups.ParseTarget(o.to, time.Now())
	if err != nil {
		return app.Usage("--to is %q: %v", o.to, err)
	}
	if len(o.topics) == 0 && !o.allTopics {
		return app.Usage("say which topics").Fix("add --topic TOPIC or --all-topics")
	}
	return move(ctx, a, group, to.String(), o.execute, func(ctx context.Context, r *cluster.Reader, v groups.View) ([]groups.Move, error) {
		moves, err := groups.Plan(ctx, r, v, o.topics, to)
		if err != nil {
			return nil, app.From(err)
		}
		if to.Kind == moment.Time && !a.JSON() {
			a.Printf("to %s\n", to)
		}
		return moves, nil
	})
}

// move shows the moves that plan returns, and makes them if execute is true. to names their target.
func move(parent context.Context, a *app.App, group, to string, execute bool, plan func(context.Context, *cluster.Reader, groups.View) ([]groups.Move, error)) error {
	from, err := a.Reader(parent)
	if err != nil {
		return err
	}
	defer from.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	v, err := load(ctx, from, group)
	isNew := groups.StartsNew(err)
	if err != nil && !isNew {
		return err
	}
	v.Group = group
	if v.Active() && execute {
		return active(v)
	}
	moves, err := plan(ctx, from, v)
	if err != nil {
		return err
	}
	if execute {
		if err := groups.Reset(ctx, from, v, moves); err != nil {
			return refused(err)
		}
	}
	if err := showMoves(a, group, to, moves, execute); err != nil {
		return err
	}
	switch {
	case v.Active(): // such a plan cannot be carried out
		return active(v)
	case a.JSON():
	case execute:
		a.Note("moved %s of group %s", words.Of(int64(len(moves)), "offset"), group)
	case isNew:
		a.Note("there is no group %s yet (see \"tidemark group list\"); nothing was changed: add --yes to make it", group)
	case v.Type == groups.Share:
		a.Note("nothing was changed: add --yes to move. %s", deliveredAgain)
	default:
		a.Note("nothing was changed: add --yes to move")
	}
	return nil
}

func showMoves(a *app.App, group, to string, moves []groups.Move, done bool) error {
	if a.JSON() {
		return a.Emit(map[string]any{"group": group, "executed": done, "to": to, "partitions": moves})
	}
	t := app.NewTable("TOPIC", ">PARTITION", ">BEFORE", ">AFTER", "EFFECT")
	for _, m := range moves {
		t.Row(m.Topic, m.Partition, number(m.Before), m.After, m.Effect())
	}
	a.Print(t)
	return nil
}
