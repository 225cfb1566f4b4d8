package acl

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func proposeCommand(a *app.App) *cobra.Command {
	var atLeast time.Duration
	cmd := &cobra.Command{
		Use:   "propose",
		Short: "Print the ACLs that clients have needed in observe mode, as a file for apply",
		Long: "With authorizer.mode=observe, a node allows what it would deny, and remembers it until it stops.\n" +
			"This merges the lists of all nodes, with what was allowed only because a resource has no ACL.\n\n" +
			"Exit codes: 0 the file covers all that was seen, 2 it leaves out a use, 3 a node was not reached,\n" +
			"has not observed, or has forgotten.",
		Example: `  tidemark config set --cluster authorizer.mode=observe
  tidemark acl propose --at-least 1d > acls.txt`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error { return propose(ctx, a, r, atLeast) })
		},
	}
	cmd.Flags().DurationVar(&atLeast, "at-least", 0, "exit with 3 if a node has observed for less than this")
	return cmd
}

func propose(ctx context.Context, a *app.App, r *cluster.Reader, atLeast time.Duration) error {
	reading, err := access.Propose(ctx, r, atLeast)
	if errors.Is(err, access.ErrNotKept) {
		return app.Failed("this cluster has no observe mode; only Tidemark has")
	}
	if err != nil {
		return app.From(err)
	}
	p, gaps := reading.Seen()
	verdict := cover.Judge(reading, func(p access.Proposal) bool { return len(p.LeftOut) > 0 })
	return a.End(app.Ending{
		Verdict: verdict, Text: func() { a.PrintLines(p.File(gaps)) },
		Finding: "the proposal leaves out " + words.Of(len(p.LeftOut), "use") + " that enforce would deny", Fix: "see LEFT OUT in its comments",
		JSON: struct {
			app.Judged
			Nodes   []access.Node   `json:"nodes"`
			ACLs    []access.Record `json:"acls"`
			LeftOut []string        `json:"left_out"`
		}{app.JudgedBy(verdict), append([]access.Node{}, p.Nodes...), access.Records(p.Entries...), append([]string{}, p.LeftOut...)},
	})
}
