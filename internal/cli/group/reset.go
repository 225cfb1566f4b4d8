package group

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/groups"
	"github.com/tidemark-io/tidemark/internal/ops/moment"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

type resetOptions struct {
	topics    []string
	allTopics bool
	to        string
	execute   bool
	dryRun    bool
}

func resetCommand(a *app.App) *cobra.Command {
	var o resetOptions
	cmd := &cobra.Command{
		Use:   "reset NAME --to WHERE (--topic TOPIC[:PARTITIONS] | --all-topics)",
		Short: "Move the commits of a group without members; shows the plan unless --yes is given",
		Example: "  tidemark group reset billing --topic orders --to start\n" +
			"  tidemark group reset billing --topic orders:0,3 --to 2026-11-30T12:00:00Z --yes\n" +
			"  tidemark group reset billing --all-topics --to -100 --yes",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteGroups,
		RunE:              func(cmd *cobra.Command, args []string) error { return reset(cmd.Context(), a, args[0], o) },
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.topics, "topic", nil, "`TOPIC[:PARTITION,...]` to move in; may be repeated")
	f.BoolVar(&o.allTopics, "all-topics", false, "move in all topics that the group has commits in")
	f.StringVar(&o.to, "to", "", "`WHERE`: start, end, an offset, +N or -N from the commit, or a time: "+moment.Forms)
	app.BindYes(cmd, &o.execute, "do it")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show what would be done (the default)")
	_ = cmd.MarkFlagRequired("to")
	cmd.MarkFlagsMutuallyExclusive("yes", "execute", "apply", "dry-run")
	cmd.MarkFlagsMutuallyExclusive("topic", "all-topics")
	return cmd
}

func reset(parent context.Context, a *app.App, group string, o resetOptions) error {
	to, err := groups.ParseTarget(o.to, time.Now())
	if err != nil {
		return app.Usage("--to is %q: %v", o.to, err)
	}
	if len(o.topics) == 0 && !o.allTopics {
		return app.Usage("say which topics").Fix("add --topic TOPIC or --all-topics")
	}
	adm, err := connect(parent, a)
	if err != nil {
		return err
	}
	defer adm.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	v, err := load(ctx, adm, group)
	isNew := groups.StartsNew(err)
	if err != nil && !isNew {
		return err
	}
	v.Group = group
	if v.Active() && o.execute {
		return active(v)
	}
	moves, err := groups.Plan(ctx, adm.reader, v, o.topics, to)
	if err != nil {
		return app.From(err)
	}
	if o.execute {
		if err := groups.Reset(ctx, adm.reader, group, moves); err != nil {
			return refused(err)
		}
	}
	if err := showMoves(a, group, to, moves, o.execute); err != nil {
		return err
	}
	switch {
	case v.Active(): // such a plan cannot be carried out
		return active(v)
	case a.JSON():
	case o.execute:
		a.Note("moved %s of group %s", words.Of(int64(len(moves)), "commit"), group)
	case isNew:
		a.Note("there is no group %s yet (see \"tidemark group list\"); nothing was changed: add --yes to make it", group)
	default:
		a.Note("nothing was changed: add --yes to move")
	}
	return nil
}

func showMoves(a *app.App, group string, to groups.Target, moves []groups.Move, done bool) error {
	if a.JSON() {
		return a.Emit(map[string]any{"group": group, "executed": done, "to": to.String(), "partitions": moves})
	}
	if to.Kind == moment.Time {
		a.Printf("to %s\n", to)
	}
	t := app.NewTable("TOPIC", ">PARTITION", ">BEFORE", ">AFTER", "EFFECT")
	for _, m := range moves {
		t.Row(m.Topic, m.Partition, number(m.Before), m.After, m.Effect())
	}
	a.Print(t)
	return nil
}
