package outbox

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/consumer/outbox"
	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// maxPoison bounds how many poison rows are listed.
const maxPoison = 20

type status struct {
	Rows        map[string]int64 `json:"rows"`
	Publisher   string           `json:"publisher,omitempty"`
	HeldBy      string           `json:"held_by,omitempty"`
	Poison      []poison         `json:"poison,omitempty"`
	OtherScopes []string         `json:"other_scopes,omitempty"`
}

type poison struct {
	ID    string `json:"id"`
	Topic string `json:"topic"`
	Error string `json:"error"`
}

func (t *tool) statusCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "status DATABASE",
		Short:   "Count the rows of an outbox, and name its publisher and its poison rows",
		Long:    "Returns 2 if a row is poison, or if rows wait and nobody publishes them.",
		Example: "  tidemark outbox status sqlite:shop.db",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return t.with(cmd.Context(), args[0], func(ctx context.Context, box *outbox.Outbox) error {
				s, err := read(ctx, box)
				if err != nil {
					return err
				}
				return cmp.Or(t.print(s), s.finding())
			})
		},
	}
}

func read(ctx context.Context, box *outbox.Outbox) (status, error) {
	counts, countErr := box.Counts(ctx)
	lease, leaseErr := box.Lease(ctx)
	rows, poisonErr := box.Poisoned(ctx, maxPoison)
	scopes, scopeErr := box.OtherScopes(ctx, maxScopes)
	s := status{Rows: map[string]int64{}, Publisher: lease.Publisher, OtherScopes: scopes}
	if lease.Held {
		s.HeldBy = cmp.Or(lease.HeldBy, "somebody")
	}
	for state := outbox.Pending; state <= outbox.Skipped; state++ {
		s.Rows[state.String()] = counts[state]
	}
	for _, r := range rows {
		s.Poison = append(s.Poison, poison{r.Message.ID, r.Message.Topic, r.Error})
	}
	return s, cmp.Or(countErr, leaseErr, poisonErr, scopeErr)
}

func (s status) count(state outbox.Status) int64 { return s.Rows[state.String()] }

func (s status) finding() error {
	switch waiting := s.count(outbox.Pending) + s.count(outbox.Sending); {
	case s.count(outbox.Poison) > 0:
		return app.Finding("poison: %s, with the later rows of the same keys waiting", words.Of(s.count(outbox.Poison), "row")).
			Fix(`mend the cause and run "tidemark outbox retry", or give a row up with "tidemark outbox skip"`)
	case waiting > 0 && s.HeldBy != "":
		return app.Finding("the outbox is held by %s, with %s waiting", s.HeldBy, words.Of(waiting, "row")).Fix("finish or abort the change")
	case waiting > 0 && s.Publisher == "":
		return app.Finding("nobody publishes, with %s waiting", words.Of(waiting, "row")).Fix(`start "tidemark outbox run"`)
	}
	return nil
}

func (t *tool) print(s status) error {
	if t.JSON() {
		return t.Emit(s)
	}
	t.Printf("%d pending, %d sending, %d published, %d poison, %d skipped\n", s.count(outbox.Pending), s.count(outbox.Sending),
		s.count(outbox.Published), s.count(outbox.Poison), s.count(outbox.Skipped))
	if s.HeldBy != "" {
		t.Printf("held by %s\n", s.HeldBy)
	} else {
		t.Printf("publisher: %s\n", cmp.Or(s.Publisher, "none"))
	}
	for _, scope := range s.OtherScopes {
		t.Printf("not counted: the pending rows of --scope %s\n", words.Shell(scope))
	}
	if len(s.Poison) > 0 {
		table := app.NewTable("POISON", "TOPIC", "ERROR")
		for _, p := range s.Poison {
			table.Row(p.ID, p.Topic, p.Error)
		}
		t.Print(table)
	}
	return nil
}
