package change

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

type runOptions struct {
	wait   time.Duration
	all    bool
	resume string
}

func runCommand(a *app.App) *cobra.Command {
	var o runOptions
	cmd := &cobra.Command{
		Use:   "run DIR",
		Short: "Do the next step of a change",
		Long: "Waits until the condition of the present step holds, and says what comes next. With --all it goes on until the\n" +
			"change is done. It can be interrupted at any time, and run again.\n\n" +
			"A change stops when the logs lack committed records, a group is BEYOND-END, COMMIT-AHEAD or EXPIRED, a partition\n" +
			"stays without a leader or below min ISR, or a condition of --stop-if holds. It goes on only with --resume.\n\n" +
			"The exit code is 0 if the step is done, 2 if the change must stop, and 3 if the step still waits.",
		Example: "  tidemark change run change-partitions-orders --all",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), a, args[0], o) },
	}
	f := cmd.Flags()
	f.DurationVar(&o.wait, "wait", 10*time.Minute, "how long to wait for a step; 0 is for ever")
	f.BoolVar(&o.all, "all", false, "do all steps")
	f.StringVar(&o.resume, "resume", "", "go on after a stop, for this `REASON`")
	return cmd
}

// tools connects to the cluster. The caller must call the returned function.
func tools(ctx context.Context, a *app.App, p *staged.Plan) (change.Tools, func(), error) {
	adm, err := a.Admin(ctx)
	if err != nil {
		return change.Tools{}, nil, err
	}
	o := survey.Options{Ages: true, Timeout: a.Timeout}
	if len(p.Effects) > 0 && (p.EffectsQuery == "" || !p.CommitsAreEffects) { // then a query needs no offsets
		effects, err := source.OpenEffects(p.Effects, source.EffectsOptions{Client: adm.Raw, Query: p.EffectsQuery})
		if err != nil {
			adm.Close()
			return change.Tools{}, nil, app.Usage("--effects: %v", err)
		}
		o.Effects = effects
	}
	return change.Tools{Client: adm.Raw, Surveyor: survey.New(adm.Raw, o), Timeout: a.Timeout}, adm.Close, nil
}

func open(dir string, toRun bool) (*change.Change, error) {
	c, err := change.Open(dir, toRun)
	if errors.Is(err, change.ErrBusy) {
		return nil, app.Refused("%s: %w", dir, err)
	}
	if err != nil {
		return nil, app.Failed("%w", err).Fix("make a change with \"tidemark change plan\"")
	}
	return c, nil
}

func run(ctx context.Context, a *app.App, dir string, o runOptions) error {
	c, err := open(dir, true)
	if err != nil {
		return err
	}
	defer c.Close()
	switch {
	case c.State.Over():
		return app.Refused("%s is over", dir).Fix("see \"tidemark change status %s\"", dir)
	case c.State.Stopped != "" && o.resume == "":
		return app.Refused("the change has stopped: %s", c.State.Stopped).Fix("mend it and go on with --resume REASON, or end it with \"tidemark change abort %s --why REASON\"", dir)
	case c.State.Stopped != "":
		if err := c.Resume(o.resume); err != nil {
			return app.Failed("%w", err)
		}
	}
	t, closeAll, err := tools(ctx, a, &c.Plan)
	if err != nil {
		return err
	}
	defer closeAll()
	t.Wait = o.wait
	if !a.JSON() {
		t.Say = narrator(a)
	}
	if err := c.Begin(ctx, t); err != nil {
		return explain(err, "the state before the change")
	}
	for !c.State.Over() {
		if err := step(ctx, a, c, t); err != nil {
			return err
		}
		if !o.all {
			break
		}
	}
	if a.JSON() {
		return a.Emit(view(c))
	}
	showNext(a, c)
	return nil
}

var numbers = regexp.MustCompile(`\d+`)

// narrator prints decisions. While only their numbers change, as in a countdown, it prints
// one in ten seconds.
func narrator(a *app.App) func(staged.Name, staged.Decision) {
	last, at := "", time.Time{}
	return func(step staged.Name, d staged.Decision) {
		text := fmt.Sprintf("%-9s  %-7s  %s", step, d.Word, d.Text)
		if shape := numbers.ReplaceAllString(text, ""); shape != last || time.Since(at) >= 10*time.Second {
			a.Printf("%s\n", text)
			last, at = shape, time.Now()
		}
	}
}

func explain(err error, what string) error {
	if errors.Is(err, change.ErrOtherCluster) {
		return app.Refused("%w", err).Fix("name its brokers with -b")
	}
	return app.Explain(err, "", "%s", what)
}

// step does one step and returns the error for the exit code.
func step(ctx context.Context, a *app.App, c *change.Change, t change.Tools) error {
	name := c.State.Step
	d, err := c.Step(ctx, t)
	switch {
	case err != nil:
		return explain(err, "step "+string(name))
	case d.Word == staged.Holds:
		return nil
	case a.JSON():
		if err := a.Emit(view(c)); err != nil {
			return err
		}
	}
	if d.Word == staged.Halt {
		return app.Finding("%s stopped: %s", name, d.Text).
			Fix("mend it and go on with --resume REASON, or end it with \"tidemark change abort %s --why REASON\". Can be taken back: %s", c.Dir, c.Plan.Undo(c.State.Switched))
	}
	return app.Inconclusive("%s is not done: %s", name, d.Text).Fix("run it again to go on waiting")
}
