package group

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/survey/expect"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func expectCommand(a *app.App) *cobra.Command {
	var every time.Duration
	var noAlert, forget bool
	cmd := &cobra.Command{
		Use:   "expect [NAME]",
		Short: "State that a group runs only now and then, or is to raise no alert",
		Long: "States what cannot be learned from a group's past. It holds in lines, why, the console and the exporter, and\n" +
			"replaces what was stated under that name. A name that ends with * stands for all groups that begin so. Without\n" +
			"flags, it shows what is stated.\n\n" +
			"The statements are kept in the topic " + expect.Topic + ", on which every view needs Read.",
		Example:           "  tidemark group expect reports --runs-every 24h\n  tidemark group expect 'test-*' --no-alert\n  tidemark group expect",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: a.CompleteGroups,
		RunE: func(cmd *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			e := expect.Expectation{RunsEveryMs: every.Milliseconds(), NoAlert: noAlert}
			switch {
			case cmd.Flags().Changed("runs-every") && (every < time.Second || e.RunsEveryMs > expect.MaxEveryMs):
				return app.Usage("--runs-every is %v; it must be between a second and a hundred years", every)
			case e == expect.Expectation{} && !forget:
				return runExpect(cmd.Context(), a, name, nil)
			case name == "":
				return app.Usage("name a group, or the beginning of some as in 'batch-*'")
			case strings.Contains(strings.TrimSuffix(name, "*"), "*"):
				return app.Usage("a * may only stand at the end of a name")
			}
			return runExpect(cmd.Context(), a, name, &e)
		},
	}
	cmd.Flags().DurationVar(&every, "runs-every", 0, "the group runs or commits only so often, and its records may wait so much longer")
	cmd.Flags().BoolVar(&noAlert, "no-alert", false, "show the group, but let it fail no verdict and raise no alert, not even for a loss")
	cmd.Flags().BoolVar(&forget, "clear", false, "take back what was stated under this name")
	cmd.MarkFlagsMutuallyExclusive("clear", "runs-every")
	cmd.MarkFlagsMutuallyExclusive("clear", "no-alert")
	return cmd
}

// runExpect stores e unless it is nil, and shows what then holds for a name, or for all.
func runExpect(ctx context.Context, a *app.App, name string, e *expect.Expectation) error {
	from, err := a.Reader(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	limited, cancel := a.Request(ctx)
	defer cancel()
	stated, err := expect.Read(limited, from)
	if err != nil {
		return app.Explain(err, "", "read topic %s", expect.Topic)
	}
	if e != nil && *e != stated[name] {
		if err := storeExpectation(ctx, a, from, stated == nil, name, *e); err != nil {
			return app.Explain(err, "", "write to topic %s", expect.Topic)
		}
		delete(stated, name)
		if *e != (expect.Expectation{}) {
			stated = expect.Set{name: *e}
		}
	}
	if name != "" {
		stated = expect.Set{name: stated.Of(name)}
	}
	return showExpectations(a, stated)
}

func storeExpectation(ctx context.Context, a *app.App, in *cluster.Reader, first bool, name string, e expect.Expectation) error {
	producer, err := a.Client(ctx, expect.ProducerOptions()...)
	if err != nil {
		return err
	}
	defer producer.Close()
	ctx, cancel := a.Request(ctx)
	defer cancel()
	if first {
		if err := expect.CreateTopic(ctx, in); err != nil {
			return err
		}
	}
	return expect.Write(ctx, producer, name, e)
}

type expectationRow struct {
	Group string `json:"group"`
	expect.Expectation
}

func showExpectations(a *app.App, stated expect.Set) error {
	rows := []expectationRow{}
	table := app.NewTable("GROUP", "RUNS", "ALERTS")
	for _, name := range slices.Sorted(maps.Keys(stated)) {
		e := stated[name]
		runs, alerts := "all the time", "on"
		if e.RunsEveryMs > 0 {
			runs = "every " + words.Time(time.Duration(e.RunsEveryMs)*time.Millisecond)
		}
		if e.NoAlert {
			alerts = "off"
		}
		rows = append(rows, expectationRow{name, e})
		table.Row(name, runs, alerts)
	}
	switch {
	case a.JSON():
		return a.Emit(map[string][]expectationRow{"expectations": rows})
	case len(rows) == 0:
		a.Note("nothing is stated about any group")
	default:
		a.Print(table)
	}
	return nil
}
