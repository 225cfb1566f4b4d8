package mirror

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func skipCommand(a *app.App) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "skip SOURCE TOPIC",
		Short: "Let a mirror go on without records that the source has removed; shows the plan unless --yes is given",
		Long: "A partition is held as GONE when the source's retention has passed the end of the copy. A log cannot have a\n" +
			"gap there, so the partition drops what it has, and starts again at the source's log start. The source no longer\n" +
			"has those records either: save them first if you need them. Other partitions keep theirs.\n\n" +
			"The topic is in the state starting until \"mirror run\" sees that it has caught up.",
		Example:           "  tidemark mirror skip old orders\n  tidemark mirror skip old orders --yes",
		Args:              cobra.ExactArgs(2),
		ValidArgsFunction: completeSource(a),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
				return skip(ctx, a, r, args[0], args[1], yes)
			})
		},
	}
	app.BindYes(cmd, &yes, "drop the records and go on")
	return cmd
}

func skip(ctx context.Context, a *app.App, here *cluster.Reader, source, name string, yes bool) error {
	reading, err := mirror.ReadTopics(ctx, here, []string{name})
	if err != nil {
		return app.SuggestTopic(ctx, here, name, app.From(err))
	}
	whole, gaps := reading.Whole()
	if whole == nil {
		return app.Undecided(gaps)
	}
	if len(whole.Data()) == 0 || whole.Data()[0].Mirror.Source != source {
		return app.Refused("%s is no mirror of %s", name, source).Fix("see \"tidemark mirror status\"")
	}
	topic := whole.Data()[0]
	skips := mirror.Skips(topic)
	switch state := topic.Mirror.State; {
	case state != mirroring.Following && state != mirroring.Starting:
		return app.Refused("%s is %s, so a cut-over or a failover is under way", name, state).Fix("finish or abort that first")
	case len(skips) == 0:
		return app.Refused("no partition of %s is held as GONE", name).Fix("see \"tidemark mirror status %s\"", source)
	}
	if unsure := mirror.Unheard(topic); len(unsure) > 0 {
		return app.Undecided(unsure)
	}
	if yes {
		if err := mirror.Skip(ctx, here, topic); err != nil {
			return app.From(err)
		}
	}
	if a.JSON() {
		return a.Emit(map[string]any{"partitions": skips, "executed": yes})
	}
	showSkips(a, skips)
	if yes {
		a.Printf("%s starts again; keep \"tidemark mirror run %s\" running, which ends the state starting\n", name, source)
	} else {
		a.Note("nothing was changed: save what you need with \"tidemark consume %s\", and add --yes", words.Shell(name))
	}
	return nil
}

func showSkips(a *app.App, skips []mirror.Skipped) {
	table := app.NewTable("PARTITION", "DROPPED HERE", "NEVER COPIED", ">GOES ON AT")
	for _, s := range skips {
		dropped := "nothing"
		if s.End > s.Start {
			dropped = offsets(s.Start, s.End-1)
		}
		table.Row(cluster.TopicPartition{Topic: s.Topic, Partition: s.Partition}, dropped, offsets(s.End, s.SourceStart-1), s.SourceStart)
	}
	a.Print(table)
}
