package change

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/preview"
	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/obstacle"
)

func statusCommand(a *app.App) *cobra.Command {
	var verbose bool
	cmd := &cobra.Command{
		Use:   "status [DIR]",
		Short: "Show the current step of a change, and what can still be undone",
		Long:  "Reads the change's directory, and does not ask the cluster. The exit code is 2 if the change has stopped.",
		Args:  cobra.MaximumNArgs(1),
		RunE:  inDir(func(_ context.Context, dir string) error { return status(a, dir, verbose) }),
	}
	cmd.Flags().BoolVar(&verbose, "verbose", false, verboseUsage)
	return cmd
}

func status(a *app.App, dir string, verbose bool) error {
	c, err := open(dir, false)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := showStatus(a, c, verbose); err != nil || c.State.Stopped == "" || c.State.Over() {
		return err
	}
	return app.Finding("the %s has stopped", c.Plan.Title())
}

func showStatus(a *app.App, c *change.Change, verbose bool) error {
	if a.JSON() {
		return a.Emit(view(c))
	}
	if c.Plan.Handover != nil {
		newChecklist(a, c, verbose).show()
		return nil
	}
	a.Printf("%s: %s\n", c.Plan.Title(), c.Plan.Why)
	a.Printf("%s\n", c.Plan.Allowed())
	if c.Plan.Placement != nil {
		showPlacement(a, c.Plan.Placement)
	}
	if c.State.Generation != nil {
		a.Printf("%s\n", c.State.Generation.String())
	}
	if c.Plan.Needless() && c.State.Step == staged.Check && !c.State.Over() {
		if len(c.Plan.Placement.Stuck) > 0 {
			a.Printf("Fix that first (see \"tidemark cluster health\"), then plan again.\n")
		} else {
			a.Printf("There is no need to run this plan.\n")
		}
		return nil
	}
	a.Printf("%s  STATUS\n", fmt.Sprintf("%-*s", stepWidth(c.Plan.Kind), "STEP"))
	for _, name := range staged.Steps(c.Plan.Kind) {
		a.Printf("%s  %s\n", fmt.Sprintf("%-*s", stepWidth(c.Plan.Kind), name), progress(c, name))
	}
	showNext(a, c)
	return nil
}

// stepWidth returns the width of the column with the steps.
func stepWidth(kind staged.Kind) int {
	width := len(staged.Reconcile)
	for _, name := range staged.Steps(kind) {
		width = max(width, len(name))
	}
	return width
}

// view returns a change for scripts. It leaves out the places of ledgers, which may contain
// passwords.
func view(c *change.Change) map[string]any {
	out := map[string]any{
		"directory": c.Dir, "kind": c.Plan.Kind, "topic": c.Plan.Topic, "why": c.Plan.Why, "allowed_loss": c.Plan.Loss,
		"next": c.State.Step, "stopped": c.State.Stopped, "aborted": c.State.Aborted, "can_be_taken_back": c.Plan.Undo(&c.State), "journal": c.Journal,
	}
	if c.Plan.Kind.Rules().MovesKeys && c.State.SwitchedAtMs > 0 {
		out["restart_senders_until_ms"] = c.Plan.RefreshedAtMs(&c.State)
	}
	if c.State.Generation != nil {
		out["routing_generation"] = c.State.Generation
	}
	if h := c.Plan.Handover; h != nil {
		out["mirror"] = h.Mirror
		out["topics"] = h.Names()
		out["handed"] = c.State.Handed
		out["obstacles"] = obstacle.Merge(openObstacles(c))
	}
	if pl := c.Plan.Placement; pl != nil {
		out["placement"], out["takes_ms"], out["leftover_settings"] = pl, pl.Takes(pl.Moves).Milliseconds(), append([]string{}, c.Leftovers()...)
		out["copy_bytes"], _ = balance.Cost(pl.Moves)
		out["moved_partitions"], out["moved_bytes"] = c.State.MovedPartitions, c.State.MovedBytes
	}
	return out
}

// progress returns the last entry about a step.
func progress(c *change.Change, name staged.Name) string {
	text := "pending"
	for _, e := range c.Journal {
		if e.Step == name {
			text = fmt.Sprintf("%s %s", e.Event, time.UnixMilli(e.AtMs).UTC().Format("15:04:05 MST"))
			if e.Note != "" {
				text += ": " + e.Note
			}
		}
	}
	return text
}

func showNext(a *app.App, c *change.Change) {
	if left := c.Leftovers(); len(left) > 0 {
		a.Printf("not reverted, because the broker was down: %s. If it returns, use \"tidemark config unset\"\n", strings.Join(left, ", "))
	}
	switch {
	case c.State.Aborted:
		a.Printf("aborted\n")
		return
	case c.State.Over() && c.Plan.Kind.OfCluster():
		a.Printf("done\n")
		return
	case c.State.Over():
		text := "done"
		advice := c.Plan.Advice(&c.State, c.Dir, time.Now())
		if advice.Now != "" {
			text += "; " + advice.Now
		}
		a.Printf("%s. \"tidemark snapshot diff\" compares the directories in %s\n", text, c.Dir)
		for _, note := range advice.Notes {
			a.Printf("%s\n", note)
		}
		return
	}
	a.Printf("next: %s", c.State.Step)
	if hint := c.Plan.Kind.Rules().Hint(c.State.Step); hint != "" {
		a.Printf(" (%s)", hint)
	}
	a.Printf(", with \"tidemark change run %s\"\n", c.Dir)
	a.Printf("%s\n", sayUndo("", c.Plan.Undo(&c.State)))
	if later := c.Plan.UndoAfterSwitch(&c.State); later != "" {
		a.Printf("%s\n", sayUndo(" after the switch", later))
	}
}

// sayUndo turns a result of Plan.Undo into a line.
func sayUndo(when, undo string) string {
	if strings.HasSuffix(undo, staged.Unchanged) {
		return staged.Unchanged
	}
	if why, isFinal := strings.CutPrefix(undo, "nothing: "); isFinal {
		return "cannot be undone" + when + ": " + why
	}
	return "can be undone" + when + ": " + undo
}

// undoSentence says what an abort would undo now.
func undoSentence(c *change.Change) string {
	line := sayUndo("", c.Plan.Undo(&c.State))
	return strings.ToUpper(line[:1]) + line[1:] + "."
}

func abortCommand(a *app.App) *cobra.Command {
	var why string
	var flags preview.Flags
	cmd := &cobra.Command{
		Use:   "abort [DIR] [--why TEXT]",
		Short: "Abort a change, and undo the steps that can be undone",
		Args:  cobra.MaximumNArgs(1),
		RunE:  inDir(func(ctx context.Context, dir string) error { return abort(ctx, a, dir, why, flags) }),
	}
	flags.Bind(cmd)
	cmd.Flags().StringVar(&why, "why", "", "the reason; required, except for a cutover or rollback")
	return cmd
}

func abort(ctx context.Context, a *app.App, dir, why string, flags preview.Flags) error {
	c, err := open(dir, true)
	if err != nil {
		return err
	}
	defer c.Close()
	if strings.TrimSpace(why) == "" && c.Plan.Handover == nil {
		return app.Refused("the reason is missing").Fix("add --why TEXT")
	}
	if c.State.Over() {
		return app.Refused("%s has already ended", dir)
	}
	if agreed, err := preview.Confirm(a, flags, "the abort", planOfAbort(c, time.Now())); !agreed {
		return err
	}
	t, closeAll, err := tools(ctx, a, &c.Plan)
	if err != nil && c.Plan.Handover != nil { // the source may be lost, and producers wait here
		t, closeAll, err = toolsOfCluster(ctx, a, &c.Plan)
	}
	if err != nil {
		return err
	}
	defer closeAll()
	early := c.GuardsOrder(time.Now())
	if err := c.Abort(ctx, t, why); err != nil {
		return explain(err, "abort the change")
	}
	if early {
		a.Warn("%s", earlyAbort)
	}
	return status(a, dir, false)
}
