package evidence

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
)

func diffCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use:   "diff BEFORE AFTER",
		Short: "Check a recovery, from the cluster id down to the effects",
		Long: "Compares two evidences in the order in which a recovery is checked. It prints all nine checks, also those that\n" +
			"are in order. It needs no cluster.\n\n" +
			"  CUT n         the log of the new leader lacks n records that were committed\n" +
			"  BEYOND-END n  a group has committed n offsets more than the log has\n" +
			"  SET BACK n    a commit, or the effects, stand n offsets lower than before\n" +
			"  ?             a value is missing, so the check is open\n\n" +
			"The exit code is 2 if something was lost or does not work, else 3 if a check is open.",
		Example: "  tidemark evidence diff before after",
		Args:    cobra.ExactArgs(2),
		RunE:    func(_ *cobra.Command, args []string) error { return diff(a, args[0], args[1]) },
	}
}

func diff(a *app.App, before, after string) error {
	var both [2]*evidence.Evidence
	for i, dir := range []string{before, after} {
		var err error
		if both[i], err = evidence.Load(dir); err != nil {
			return app.Failed("%w", err).Fix("name two directories that \"tidemark evidence take\" has written")
		}
	}
	if both[1].Manifest.ToMs < both[0].Manifest.FromMs { // everything written in between would seem lost
		return app.Usage("%s was taken before %s", after, before).Fix("name the older evidence first")
	}
	checks := evidence.Compare(both[0], both[1])
	if a.JSON() {
		if err := a.Emit(map[string]any{"before": both[0].Manifest, "after": both[1].Manifest, "checks": checks, "cut": evidence.Cut(checks)}); err != nil {
			return err
		}
	} else {
		for i := range checks {
			a.Printf("%d %-13s %s\n", i+1, checks[i].Name, text(&checks[i]))
		}
	}
	return conclude(checks)
}

// text returns the notes of a check, the serious ones first.
func text(c *evidence.Check) string {
	var notes []string
	for _, l := range []evidence.Level{evidence.Finding, evidence.Open, evidence.Info} {
		for _, n := range c.Notes {
			switch {
			case n.Level != l:
			case l == evidence.Open:
				notes = append(notes, "? "+n.Text)
			default:
				notes = append(notes, n.Text)
			}
		}
	}
	if len(notes) == 0 {
		return c.Good
	}
	return some(notes)
}

// conclude returns the error for the exit code.
func conclude(checks []evidence.Check) error {
	for _, level := range []evidence.Level{evidence.Finding, evidence.Open} {
		first, count := "", 0
		for i := range checks {
			for _, n := range checks[i].Notes {
				if n.Level == level {
					if count++; count == 1 {
						first = checks[i].Name + ": " + n.Text
					}
				}
			}
		}
		if count > 1 {
			first += fmt.Sprintf(", and %d more", count-1)
		}
		switch {
		case count == 0:
		case level == evidence.Finding:
			return app.Finding("%s", first).Fix("see which records are affected with \"tidemark reconcile TOPIC\"")
		default:
			return app.Inconclusive("%s", first)
		}
	}
	return nil
}
