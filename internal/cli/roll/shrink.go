package roll

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/roll"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// MayShrinkCommand returns "cluster may-shrink".
func MayShrinkCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "may-shrink LAST-NODE",
		Short: "Check that no node with a higher id has a replica or a vote",
		Long: "Says whether the nodes with ids above LAST-NODE may be removed permanently, as happens when a StatefulSet is scaled\n" +
			"down. It changes nothing. The Helm chart runs it before it removes pods.\n\n" +
			"The exit code is 0 for yes, 2 for no, and 3 if the cluster could not be read.",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			last, err := parseNode(args[0])
			if err != nil {
				return err
			}
			return a.WithReader(cmd.Context(), func(ctx context.Context, from *cluster.Reader) error {
				reading, err := roll.DutiesAbove(ctx, from, last)
				if err != nil {
					return app.From(err)
				}
				return endShrink(a, reading, last)
			})
		},
	}
}

func endShrink(a *app.App, reading cover.Reading[[]roll.Duty], last int32) error {
	duties, _ := cover.Seen(reading)
	verdict := cover.Judge(reading, func(duties []roll.Duty) bool { return len(duties) > 0 })
	return a.End(app.Ending{
		Verdict: verdict,
		JSON: struct {
			app.Judged
			Needed []roll.Duty `json:"needed"`
		}{app.JudgedBy(verdict), duties},
		Text: func() {
			for _, d := range duties {
				vote := ""
				if d.Voter {
					vote = " and a vote"
				}
				a.Printf("node %d has %s%s\n", d.Node, words.Of(d.Replicas, "replica"), vote)
			}
			if verdict.Outcome() == cover.Pass {
				a.Printf("no node above %d has a replica or a vote\n", last)
			}
		},
		Finding: app.Sprintf("the cluster still needs nodes above %d", last),
		Fix:     "empty each first, with \"tidemark change plan remove-node NODE\"",
	})
}
