package change

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/preview"
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/cutover"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/records/ledgersource"
	"github.com/tidemark-io/tidemark/internal/ops/records/messages/payload"
)

type runOptions struct {
	wait   time.Duration
	all    bool
	until  string
	resume string
	// patient is true if --wait was given. Then the run also waits that long for what it cannot see.
	patient          bool
	fromStart        []string
	sendersEnded     bool
	moved            []string
	fromEnd          []string
	confirm, verbose bool
	flags            preview.Flags
}

func runCommand(a *app.App) *cobra.Command {
	var o runOptions
	cmd := &cobra.Command{
		Use:   "run [DIR]",
		Short: "Run the next step of a change",
		Long: "Waits until the step's condition is met, and shows what comes next. It is safe to interrupt and run again.\n" +
			"A run needs confirmation if one of its steps fences producers, may delete records or cannot be undone.\n\n" +
			"A change stops, and needs --resume, when:\n" +
			"  - more committed records are lost than allowed, or the comparison by ID finds a problem\n" +
			"  - a group is BEYOND-END, REPLACED, COMMIT-AHEAD or EXPIRED (not while moving replicas)\n" +
			"  - a partition stays offline or below min ISR\n" +
			"  - a producer writes when it should be stopped\n" +
			"  - the topic was re-created, or someone else added partitions that received records\n" +
			"  - a --stop-if condition holds. Its age is that of the oldest affected record. Consumers report every 10 s, so\n" +
			"    the stop can be that late\n" +
			"  - in a cutover or rollback: a mirror is on hold, the records differ, or records or commits arrive LATE. After\n" +
			"    a stop at the obstacles that the plan lists, fix them and run it again; --resume accepts them unfixed\n" +
			"  - while moving replicas: a disk fills up, a broker fails, someone else moves a partition, or the moves stall\n\n" +
			"The exit code is 0 if the step is done, 2 if the change must stop, and 3 if the step is still waiting or could not\n" +
			"check something. Without --wait, it stops retrying such a check after 15 s.",
		Example: "  tidemark change run change-partitions-orders --all\n  tidemark change run --all --confirm",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.patient = cmd.Flags().Changed("wait")
			return inDir(func(ctx context.Context, dir string) error { return run(ctx, a, dir, o) })(cmd, args)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&o.wait, "wait", 10*time.Minute, "how long to wait for a step; 0 waits forever. By default, replica moves continue as long as they make progress, and a cutover or rollback of all topics waits forever")
	f.BoolVar(&o.all, "all", false, "run all steps")
	f.StringVar(&o.until, "until", "", "run all steps before this `STEP`")
	f.StringVar(&o.resume, "resume", "", "continue after a stop, for this `REASON`")
	f.StringSliceVar(&o.fromStart, "from-start", nil, "partitions, cutover, rollback: these `GROUPS` have auto.offset.reset=earliest, and need no committed offset in a partition that they have not read")
	f.BoolVar(&o.sendersEnded, "senders-ended", false, "partitions: all producer processes have exited, so do not wait until a paused producer knows the new partitions")
	f.StringSliceVar(&o.moved, "moved", nil, "cutover, rollback: "+movedUsage)
	f.StringSliceVar(&o.fromEnd, "from-end", nil, "cutover, rollback: these `GROUPS` have auto.offset.reset=latest, and start at the current end of each partition without a committed offset")
	f.BoolVar(&o.confirm, "confirm", false, "cutover, rollback: you have done the manual checks that were listed")
	f.BoolVar(&o.verbose, "verbose", false, verboseUsage)
	o.flags.Bind(cmd)
	return cmd
}

// patience is how long a run waits for something that it cannot see. An election takes less.
const patience = 15 * time.Second

// tools connects to the cluster. The caller must call the returned function.
func tools(ctx context.Context, a *app.App, p *staged.Plan) (change.Tools, func(), error) {
	if p.Handover != nil {
		return toolsOfPair(ctx, a, p)
	}
	return toolsOfCluster(ctx, a, p)
}

// toolsOfCluster is tools without the source of a mirror.
func toolsOfCluster(ctx context.Context, a *app.App, p *staged.Plan) (change.Tools, func(), error) {
	id, spellings, err := decodedID(ctx, a, p.ID)
	if err != nil {
		return change.Tools{}, nil, err
	}
	r, err := a.Reader(ctx)
	if err != nil {
		return change.Tools{}, nil, err
	}
	var effects *ledgersource.Effects
	if len(p.Effects) > 0 && (p.EffectsQuery == "" || !p.CommitsAreEffects) { // then a query needs no offsets
		effects, err = ledgersource.OpenEffects(p.Effects, ledgersource.EffectsOptions{Client: r, Timeout: a.Timeout, Query: p.EffectsQuery, ID: id})
		if err != nil {
			r.Close()
			return change.Tools{}, nil, app.Usage("--effects: %v", err)
		}
	}
	t := change.NewTools(r, a.Timeout, effects)
	t.ID, t.Spellings = id, spellings
	t.Outbox = planOutbox{p.Outbox, p.OutboxScope, a.Timeout}
	return t, r.Close, nil
}

// decodedID returns what finds an id in a value of Avro or Protobuf, or nil if the place is no field or no schema
// registry is known. The registry is that of the client file, because every command of a change needs the same.
func decodedID(ctx context.Context, a *app.App, place string) (_ ledgersource.ID, spellings func() []string, _ error) {
	field := payload.FieldAt(place)
	if field == nil {
		return nil, nil, nil
	}
	registry, err := a.Registry(nil)
	if err != nil || registry == nil {
		return nil, nil, err
	}
	id, err := ledgersource.ParseID(place)
	if err != nil {
		return nil, nil, app.Usage("--id: %v", err)
	}
	decoder := payload.New(registry)
	return ledgersource.Decoded(id, func(r *kgo.Record) []byte {
		value, _ := field.Value(ctx, decoder, r) // if that fails, the record has no id, which is a gap
		return value
	}), field.Spellings, nil
}

// inDir returns the action of a command whose only argument is the directory of a change, by default the current one.
func inDir(do func(ctx context.Context, dir string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return do(cmd.Context(), args[0])
		}
		dir, err := change.Current(".")
		if errors.Is(err, change.ErrNoChange) {
			return app.Usage("%w", err).Fix("go to where you ran \"tidemark change plan\", or pass the change's directory")
		} else if err != nil {
			return app.Usage("%w", err).Fix("pass the change's directory, as in \"%s DIR\"", cmd.CommandPath())
		}
		return do(cmd.Context(), dir)
	}
}

func open(dir string, toRun bool) (*change.Change, error) {
	c, err := change.Open(dir, toRun)
	if errors.Is(err, change.ErrBusy) {
		return nil, app.Refused("%s: %w", dir, err).Fix("wait for that command to finish, or interrupt it")
	}
	if err == nil {
		return c, nil
	}
	if meant := usualDirs(dir); len(meant) > 0 && !change.MayBeIn(dir) {
		return nil, app.Failed("%w", err).Fix("did you mean %s?", strings.Join(meant, " or "))
	}
	return nil, app.Failed("%w", err).Fix("create a change with \"tidemark change plan\"")
}

// usualDirs returns the changes of a kind in the working directory, without those that a later plan has set aside.
func usualDirs(kind string) (dirs []string) {
	entries, _ := os.ReadDir(".")   // without a list there is no suggestion
	for _, entry := range entries { // sorted, so DIR comes before DIR.1
		name := entry.Name()
		ofKind := strings.HasPrefix(name+"-", "change-"+kind+"-")
		setAside := slices.Contains(dirs, strings.TrimSuffix(name, filepath.Ext(name)))
		if ofKind && !setAside && change.MayBeIn(name) {
			dirs = append(dirs, name)
		}
	}
	return dirs
}

func run(ctx context.Context, a *app.App, dir string, o runOptions) error {
	c, err := open(dir, true)
	if err != nil {
		return err
	}
	defer c.Close()
	steps := staged.Steps(c.Plan.Kind)
	if o.until != "" && !slices.Contains(steps, staged.Name(o.until)) {
		return app.Usage("--until %s: the steps of this change are %v", o.until, steps)
	}
	if agreed, err := preview.Confirm(a, o.flags, "this run", planOfRun(c, o.stepsToRun(c))); !agreed {
		return err
	}
	r := &runner{a: a, c: c, runOptions: o}
	if c.Plan.Handover != nil {
		r.list = newChecklist(a, c, o.verbose)
	}
	if err := r.continueAfterStop(); err != nil {
		return err
	}
	t, closeAll, err := tools(ctx, a, &c.Plan)
	if err != nil {
		return err
	}
	defer closeAll()
	r.configure(&t)
	if err := c.Begin(ctx, t); err != nil {
		return explain(err, "the state before the change")
	}
	for !c.State.Over() && (o.until == "" || slices.Index(steps, c.State.Step) < slices.Index(steps, staged.Name(o.until))) {
		if err := r.step(ctx, t); err != nil {
			return err
		}
		if !o.all && o.until == "" {
			break
		}
	}
	switch {
	case a.JSON():
		out := view(c)
		out["outcome"], out["gaps"] = coverage.Pass, coverage.Gaps{}
		return a.Emit(out)
	case r.list != nil:
		r.list.showOutlook()
	default:
		showNext(a, c)
	}
	return nil
}

// runner is one call of "change run".
type runner struct {
	runOptions
	a *app.App
	c *change.Change
	// list is nil unless the change is a cutover or a rollback.
	list *checklist
	// rechecking is the step that had stopped at obstacles, if this run looks for them again.
	rechecking staged.Name
}

func (r *runner) continueAfterStop() (err error) {
	switch c := r.c; {
	case c.State.Over():
		return app.Refused("%s has already ended", c.Dir).Fix("see \"tidemark change status %s\"", c.Dir)
	case r.resume != "" && r.list != nil && c.Plan.Handover.All && len(c.Journal) == 0: // plans for named topics have always ignored it
		err = c.AcceptListed(r.resume)
	case c.State.Stopped == "":
	case r.resume != "":
		err = c.Resume(r.resume)
	case c.IsAtObstacles():
		r.rechecking = c.State.Step
		err = c.Recheck()
	case r.list != nil:
		return app.Refused("the %s has stopped: %s", c.Plan.Kind, c.State.Stopped).Fix("%s", r.list.afterStop())
	default:
		return app.Refused("the change has stopped: %s", c.State.Stopped).
			Fix("fix the cause and continue with --resume REASON, or end it with \"tidemark change abort %s --why REASON\"", c.Dir)
	}
	if err != nil {
		return app.Failed("%w", err)
	}
	return nil
}

func (r *runner) configure(t *change.Tools) {
	t.Wait, t.FromStart, t.SendersEnded = r.wait, r.fromStart, r.sendersEnded
	t.Moved, t.FromEnd, t.Confirm = r.moved, r.fromEnd, r.confirm
	if !r.patient {
		t.Patience, t.WhileMoving = patience, true
		if r.list != nil && r.c.Plan.Handover.All { // a first copy can take hours
			t.Wait = 0
		}
	}
	switch {
	case r.a.JSON():
	case r.list != nil:
		t.Say = r.list.narrate
	default:
		t.Say = narrator(r.a, stepWidth(r.c.Plan.Kind))
	}
}

var numbers = regexp.MustCompile(`\d+`)

// narrator prints decisions. While only their numbers change, as in a countdown, it prints
// one in ten seconds.
func narrator(a *app.App, width int) func(staged.Name, staged.Decision) {
	last, at := "", time.Time{}
	return func(step staged.Name, d staged.Decision) {
		text := fmt.Sprintf("%-*s  %-7s  %s", width, step, d.Word, d.Text)
		if shape := numbers.ReplaceAllString(text, ""); shape != last || time.Since(at) >= 10*time.Second {
			a.Printf("%s\n", text)
			last, at = shape, time.Now()
		}
	}
}

func explain(err error, what string) error {
	if errors.Is(err, loop.ErrOtherCluster) {
		return app.Refused("%w", err).Fix("choose its brokers with -b")
	}
	if errors.Is(err, cutover.ErrHalfSwitched) {
		return app.Refused("%w", err)
	}
	if tried, ok := errors.AsType[*cluster.Error](err); ok {
		return app.Explain(tried.Err, tried.Message, "%s: %s", what, tried.What)
	}
	return app.ExplainWrapped(err, what)
}

// step does one step and returns the error for the exit code.
func (r *runner) step(ctx context.Context, t change.Tools) error {
	a, c, name := r.a, r.c, r.c.State.Step
	if r.list != nil && !a.JSON() {
		r.list.showCue()
	}
	d, err := c.Step(ctx, t)
	switch {
	case err != nil:
		return explain(err, "step "+string(name))
	case d.Cleared() != nil:
		return nil
	case a.JSON():
		out := view(c)
		out["outcome"], out["gaps"] = coverage.Undecided, append(coverage.Gaps{}, d.Gaps...)
		if d.Word == staged.Halt {
			out["outcome"] = coverage.Fail
		}
		if err := a.Emit(out); err != nil {
			return err
		}
	}
	if d.Word == staged.Open {
		return app.Undecided(d.Gaps)
	}
	if r.list != nil {
		return r.list.unfinished(name, d, r.rechecking == name, ctx.Err() != nil)
	}
	if d.Word == staged.Halt {
		return app.Finding("%s stopped: %s", name, d.Text).
			Fix("fix the cause and continue with --resume REASON, or end it with \"tidemark change abort %s --why REASON\". %s", c.Dir, undoSentence(c))
	}
	return app.Inconclusive("%s is not done: %s", name, d.Text).Fix("run it again to keep waiting")
}
