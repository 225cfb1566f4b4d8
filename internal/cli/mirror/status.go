package mirror

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func statusCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status [SOURCE]",
		Short: "Show how far each mirror is behind, and why one does not go on",
		Long: "Asks the leaders here, and does not need the source. LAG counts the offsets that consumers cannot read here yet,\n" +
			"and BEHIND is the same in time.\n\n" +
			"The exit code is 2 if a partition is held or cut off from its source, or may lack deletions. It is 3 if a leader\n" +
			"does not answer, or if \"mirror run\" has not been at work for a minute.",
		Example:           "  tidemark mirror status old",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: app.CompleteContexts,
		RunE: func(cmd *cobra.Command, args []string) error {
			source := ""
			if len(args) > 0 {
				source = args[0]
				if err := checkName(source); err != nil {
					return err
				}
			}
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error { return status(ctx, a, r, source) })
		},
	}
}

func status(ctx context.Context, a *app.App, here *cluster.Reader, source string) error {
	reading, err := mirror.ReadStatus(ctx, here, source)
	if err != nil {
		return app.From(err)
	}
	all, gaps := reading.Seen()
	if len(all)+len(gaps) == 0 && source != "" {
		return noMirrors(source)
	}
	var troubles []mirror.Trouble
	troubled := 0
	for _, s := range all {
		troubles = append(troubles, s.Troubles...)
		troubled += min(len(s.Troubles), 1)
	}
	verdict := mirror.JudgeStatus(reading)
	return a.End(app.Ending{
		Verdict: verdict,
		JSON: struct {
			app.Judged
			Mirrors []mirror.Status `json:"mirrors"`
		}{app.JudgedBy(verdict), all},
		Text: func() {
			if len(all)+len(gaps) == 0 {
				a.Printf("no topic is a mirror\n")
			}
			showStatus(a, all)
			showTroubles(a, troubles)
		},
		Finding: fmt.Sprintf("trouble in %d of %s", troubled, words.Of(len(all), "mirror")),
	})
}

func showStatus(a *app.App, all []mirror.Status) {
	if len(all) == 0 {
		return
	}
	table := app.NewTable("TOPIC", "SOURCE", "STATE", ">PARTITIONS", ">LAG", ">BEHIND", "REMARK")
	for _, s := range all {
		var remarks []string
		if text := s.FirstCopy(); text != "" {
			remarks = append(remarks, "first copy: "+text)
		}
		for _, t := range s.Troubles {
			if !slices.Contains(remarks, t.Word) && len(remarks) < 3 {
				remarks = append(remarks, t.Word)
			}
		}
		behind := known(s.BehindMs, func(ms int64) string { return words.Time(time.Duration(ms) * time.Millisecond) })
		table.Row(s.Topic, s.Source, s.State, len(s.Reports), known(s.Lag, words.Count), behind, strings.Join(remarks, ", "))
	}
	a.Print(table)
}

// known writes a number, or a question mark if it is absent.
func known(n boundary.Offset, write func(int64) string) string {
	if value, ok := n.Get(); ok {
		return write(value)
	}
	return "?"
}

// sharedTrouble is a trouble that some partitions have alike.
type sharedTrouble struct {
	mirror.Trouble
	places string
}

// alike joins troubles that differ only in their partitions. A source that is down is that of them all.
func alike(troubles []mirror.Trouble) []sharedTrouble {
	var joined []sharedTrouble
	counts := map[[3]string]int{}
	key := func(t mirror.Trouble) [3]string { return [3]string{t.Word, t.Why, t.Fix} }
	for _, t := range troubles {
		counts[key(t)]++
		if counts[key(t)] == 1 {
			joined = append(joined, sharedTrouble{Trouble: t, places: t.Place().String()})
		}
	}
	for i, t := range joined {
		if more := counts[key(t.Trouble)] - 1; more > 0 {
			joined[i].places += fmt.Sprintf(" and %d more", more)
		}
	}
	return joined
}

func showTroubles(a *app.App, troubles []mirror.Trouble) {
	showSome(a, alike(troubles), func(t sharedTrouble) {
		a.Printf("\n%s: %s: %s\n  %s\n", t.places, t.Word, t.Why, t.Fix)
	})
}
