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
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/handover"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
	"github.com/tidemark-io/tidemark/internal/ops/source"
)

type runOptions struct {
	wait   time.Duration
	all    bool
	until  string
	resume string
	// patient is true if --wait was given. Then the run also waits that long for what it cannot see.
	patient      bool
	fromStart    []string
	sendersEnded bool
	moved        []string
}

func runCommand(a *app.App) *cobra.Command {
	var o runOptions
	cmd := &cobra.Command{
		Use:   "run DIR",
		Short: "Run the next step of a change",
		Long: "Waits until the step's condition is met, and shows what comes next. It is safe to interrupt and run again.\n\n" +
			"A change stops, and needs --resume, when:\n" +
			"  - more committed records are lost than allowed, or the comparison by ID finds a problem\n" +
			"  - a group is BEYOND-END, REPLACED, COMMIT-AHEAD or EXPIRED (not while moving replicas)\n" +
			"  - a partition stays offline or below min ISR\n" +
			"  - a producer writes when it should be stopped\n" +
			"  - the topic was re-created, or someone else added partitions that received records\n" +
			"  - a --stop-if condition holds. Its age is that of the oldest affected record. Consumers report every 10 s, so\n" +
			"    the stop can be that late\n" +
			"  - in a cutover or rollback: a mirror is on hold, the clusters differ in records, configs or log start offsets,\n" +
			"    records or commits arrive LATE, or a group has NO COMMIT in a partition\n" +
			"  - while moving replicas: a disk fills up, a broker fails, someone else moves a partition, or the moves stall\n\n" +
			"The exit code is 0 if the step is done, 2 if the change must stop, and 3 if the step is still waiting or could not\n" +
			"check something. Without --wait, it stops retrying such a check after 15 s.",
		Example: "  tidemark change run change-partitions-orders --all",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.patient = cmd.Flags().Changed("wait")
			return run(cmd.Context(), a, args[0], o)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&o.wait, "wait", 10*time.Minute, "how long to wait for a step; 0 waits forever. By default, replica moves continue as long as they make progress")
	f.BoolVar(&o.all, "all", false, "run all steps")
	f.StringVar(&o.until, "until", "", "run all steps before this `STEP`")
	f.StringVar(&o.resume, "resume", "", "continue after a stop, for this `REASON`")
	f.StringSliceVar(&o.fromStart, "from-start", nil, "partitions, cutover, rollback: these `GROUPS` have auto.offset.reset=earliest, and need no committed offset in a partition that they have not read")
	f.BoolVar(&o.sendersEnded, "senders-ended", false, "partitions: all producer processes have exited, so do not wait until a paused producer knows the new partitions")
	f.StringSliceVar(&o.moved, "moved", nil, "cutover, rollback: "+movedUsage)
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
	id, err := decodedID(ctx, a, p.ID)
	if err != nil {
		return change.Tools{}, nil, err
	}
	r, err := a.Reader(ctx)
	if err != nil {
		return change.Tools{}, nil, err
	}
	var effects *source.Effects
	if len(p.Effects) > 0 && (p.EffectsQuery == "" || !p.CommitsAreEffects) { // then a query needs no offsets
		effects, err = source.OpenEffects(p.Effects, source.EffectsOptions{Client: r, Timeout: a.Timeout, Query: p.EffectsQuery, ID: id})
		if err != nil {
			r.Close()
			return change.Tools{}, nil, app.Usage("--effects: %v", err)
		}
	}
	t := change.NewTools(r, a.Timeout, effects)
	t.ID = id
	t.Outbox = planOutbox{p.Outbox, p.OutboxScope, a.Timeout}
	return t, r.Close, nil
}

// decodedID returns what finds an id in a value of Avro or Protobuf, or nil if the place is no field or no schema
// registry is known. The registry is that of the client file, because every command of a change needs the same.
func decodedID(ctx context.Context, a *app.App, place string) (source.ID, error) {
	if !strings.HasPrefix(place, "json:") {
		return nil, nil
	}
	registry, err := a.Registry(nil)
	if err != nil || registry == nil {
		return nil, err
	}
	id, err := source.ParseID(place)
	if err != nil {
		return nil, app.Usage("--id: %v", err)
	}
	decoder := payload.New(registry)
	return source.Decoded(id, func(r *kgo.Record) []byte {
		value, _ := decoder.Comparable(ctx, payload.ValueOf(r)) // if that fails, the record has no id, which is a gap
		return value
	}), nil
}

func open(dir string, toRun bool) (*change.Change, error) {
	c, err := change.Open(dir, toRun)
	if errors.Is(err, change.ErrBusy) {
		return nil, app.Refused("%s: %w", dir, err)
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
	switch {
	case o.until != "" && !slices.Contains(steps, staged.Name(o.until)):
		return app.Usage("--until %s: the steps of this change are %v", o.until, steps)
	case c.State.Over():
		return app.Refused("%s has already ended", dir).Fix("see \"tidemark change status %s\"", dir)
	case c.State.Stopped != "" && o.resume == "":
		return app.Refused("the change has stopped: %s", c.State.Stopped).Fix("fix the cause and continue with --resume REASON, or end it with \"tidemark change abort %s --why REASON\"", dir)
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
	t.Wait, t.FromStart, t.SendersEnded = o.wait, o.fromStart, o.sendersEnded
	t.Moved = o.moved
	if !o.patient {
		t.Patience, t.WhileMoving = patience, true
	}
	if !a.JSON() {
		t.Say = narrator(a, stepWidth(c.Plan.Kind))
	}
	if err := c.Begin(ctx, t); err != nil {
		return explain(err, "the state before the change")
	}
	for !c.State.Over() && (o.until == "" || slices.Index(steps, c.State.Step) < slices.Index(steps, staged.Name(o.until))) {
		if err := step(ctx, a, c, t); err != nil {
			return err
		}
		if !o.all && o.until == "" {
			break
		}
	}
	if a.JSON() {
		out := view(c)
		out["outcome"], out["gaps"] = cover.Pass, cover.Gaps{}
		return a.Emit(out)
	}
	showNext(a, c)
	return nil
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
	if errors.Is(err, handover.ErrHalfSwitched) {
		return app.Refused("%w", err)
	}
	if tried, ok := errors.AsType[*cluster.Error](err); ok {
		return app.Explain(tried.Err, tried.Message, "%s: %s", what, tried.What)
	}
	return app.ExplainWrapped(err, what)
}

// step does one step and returns the error for the exit code.
func step(ctx context.Context, a *app.App, c *change.Change, t change.Tools) error {
	name := c.State.Step
	d, err := c.Step(ctx, t)
	switch {
	case err != nil:
		return explain(err, "step "+string(name))
	case d.Cleared() != nil:
		return nil
	case a.JSON():
		out := view(c)
		out["outcome"], out["gaps"] = cover.Undecided, append(cover.Gaps{}, d.Gaps...)
		if d.Word == staged.Halt {
			out["outcome"] = cover.Fail
		}
		if err := a.Emit(out); err != nil {
			return err
		}
	}
	if d.Word == staged.Open {
		return app.Undecided(d.Gaps)
	}
	if d.Word == staged.Halt {
		return app.Finding("%s stopped: %s", name, d.Text).
			Fix("fix the cause and continue with --resume REASON, or end it with \"tidemark change abort %s --why REASON\". Can be undone: %s", c.Dir, c.Plan.Undo(&c.State))
	}
	return app.Inconclusive("%s is not done: %s", name, d.Text).Fix("run it again to keep waiting")
}
