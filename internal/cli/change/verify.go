package change

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

func verifyCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "verify DIR",
		Short: "After more partitions, check that every key goes to one of them",
		Long: "Reads what was written since the switch. A sender that was paused and not restarted goes on with the old number of\n" +
			"partitions until it refreshes its metadata. Keys are then in two partitions, and their order is lost.\n\n" +
			"The exit code is 2 if there is such a key, and 3 if it is too early to tell or a record could not be read.",
		Example: "  tidemark change verify change-partitions-orders",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return verify(cmd.Context(), a, args[0]) },
	}
}

func verify(ctx context.Context, a *app.App, dir string) error {
	c, err := open(dir, false)
	if err != nil {
		return err
	}
	defer c.Close()
	t, closeAll, err := tools(ctx, a, &c.Plan)
	if err != nil {
		return err
	}
	defer closeAll()
	read, err := c.Verify(ctx, t)
	if errors.Is(err, change.ErrNotGrown) {
		return app.Refused("%s: %w", dir, err)
	} else if err != nil {
		return explain(err, "read "+c.Plan.Topic)
	}
	r, _ := read.Seen()
	v := cover.Judge(read, func(r change.Routing) bool { return r.Split > 0 })
	return a.End(app.Ending{
		Verdict: v,
		JSON: struct {
			change.Routing
			app.Judged
		}{r, app.JudgedBy(v)},
		Text: func() {
			a.Printf("%s of %s read since the switch; keys in several partitions: %d\n", words.Of(r.Records, "record"), words.Of(r.Keys, "key"), r.Split)
		},
		Finding: fmt.Sprintf("the order of %s is not kept: %s", words.Of(r.Split, "key"), r.First),
		Fix:     "restart the senders that have run since before the switch",
	})
}
