package change

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/admin/retention"
	"github.com/tidemark-io/tidemark/internal/ops/change/cutover"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/moves"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag/partitionlag"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/snapshot"
	"github.com/tidemark-io/tidemark/internal/ops/records/ledgersource"
)

// Tools are what a change needs to read and to change the cluster.
type Tools struct {
	loop.Tools
	Surveyor *lag.Surveyor
	Effects  *ledgersource.Effects // those of the surveyor, or nil
	Lines    partitionlag.Options
	// ID finds the id of a record. If it is nil, the plan's place is looked at without decoding.
	ID ledgersource.ID
	// Spellings is that of reconcile.Options, for ID.
	Spellings func() []string
	// Outbox is that of the plan, if it names one.
	Outbox Outbox
	// SendersEnded means that the processes of all senders have ended. Otherwise one may only be
	// paused, and a change of partitions lasts until it has learned of the new ones.
	SendersEnded bool
}

// Outbox is an outbox whose publisher can be held. Both methods can be repeated.
type Outbox interface {
	Hold(context.Context) error
	Release(context.Context) error
}

// NewTools returns the tools for a cluster. effects may be nil.
func NewTools(r *cluster.Reader, timeout time.Duration, effects *ledgersource.Effects) Tools {
	timeout = cmp.Or(timeout, cluster.DefaultTimeout)
	o := lag.Options{Ages: true, Timeout: timeout, Cluster: r}
	if effects != nil {
		o.Effects = effects
	}
	return Tools{Tools: loop.Tools{Cluster: r, Timeout: timeout}, Surveyor: lag.New(r.Client(), o), Effects: effects}
}

func (t Tools) meter() retention.Meter {
	return retention.Meter{Cluster: t.Cluster, Timeout: t.Timeout}
}

// Take reads the part of the cluster that matters to a plan: its topics, and its groups. If
// the plan names no group, all groups of the cluster are read.
func Take(ctx context.Context, p *staged.Plan, t Tools) (*snapshot.Evidence, error) {
	if len(p.Groups) == 0 {
		return take(ctx, p, t, nil)
	}
	return take(ctx, p, t, p.Groups)
}

func take(ctx context.Context, p *staged.Plan, t Tools, groups []string) (*snapshot.Evidence, error) {
	topics := []string{p.Topic}
	if p.New != "" {
		topics = append(topics, p.New)
	}
	if p.Handover != nil {
		topics = p.Handover.Names()
	}
	now, err := snapshot.Take(ctx, snapshot.Options{
		Surveyor: t.Surveyor, Lines: p.Thresholds(t.Lines), Topics: topics, Groups: groups, Timeout: t.Timeout, Why: p.Why, NoMarks: true,
	})
	switch {
	case err != nil:
		return now, err
	case p.Cluster != "" && now.Cluster.ID != p.Cluster:
		return nil, loop.ErrOtherCluster
	}
	return now, nil
}

// Begin saves the state before the first step, unless that was done already.
func (c *Change) Begin(ctx context.Context, t Tools) error {
	if c.Plan.Kind.OfCluster() { // the plan has where the replicas were
		return nil
	}
	if c.isElsewhere(ctx, t) {
		return loop.ErrOtherCluster
	}
	dir := c.Plan.Before
	if dir == "" {
		dir = filepath.Join(c.Dir, beforeDir)
		if _, err := os.Stat(filepath.Join(dir, snapshot.ManifestFile)); err != nil {
			if err := os.RemoveAll(dir); err != nil { // what a crash left
				return err
			}
			now, err := Take(ctx, &c.Plan, t)
			if err != nil {
				return err
			}
			if err := save(ctx, dir, now); err != nil {
				return err
			}
		}
	}
	var err error
	if c.before, err = snapshot.Load(dir); err != nil {
		return err
	}
	if c.before.Cluster.ID != c.Plan.Cluster {
		return loop.ErrOtherCluster
	}
	return nil
}

// isElsewhere reports whether the cluster is known not to be that of the plan. A step would take its topics for ones that
// were created again. If no broker answers, the step reports that.
func (c *Change) isElsewhere(ctx context.Context, t Tools) bool {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	nodes, err := t.Cluster.Nodes(ctx)
	return err == nil && c.Plan.Cluster != "" && nodes.ID != c.Plan.Cluster
}

func save(ctx context.Context, dir string, e *snapshot.Evidence) error {
	if err := snapshot.Prepare(dir); err != nil {
		return err
	}
	_, err := snapshot.Save(ctx, dir, e, nil)
	return err
}

// Step works on the present step until it is done, must stop, or has waited too long. It
// returns the last decision.
func (c *Change) Step(ctx context.Context, t Tools) (staged.Decision, error) {
	step := c.State.Step
	if !c.State.Begun {
		if err := c.write(staged.Entry{Step: step, Event: staged.Begun}); err != nil {
			return staged.Decision{}, err
		}
	}
	if step == staged.Stop {
		if err := c.withOutbox(ctx, t, Outbox.Hold); err != nil {
			return staged.Decision{}, fmt.Errorf("hold the outbox: %w", err)
		}
	}
	e := c.engine(t)
	d, err := loop.Run(ctx, t.Tools, step, e)
	if err != nil || !d.EndsStep() {
		return d, err
	}
	if e.evidence != nil {
		now, err := e.evidence(ctx)
		if err != nil {
			return d, err
		}
		if err := save(ctx, c.evidenceDir(step), now); err != nil {
			return d, err
		}
	}
	return d, c.conclude(ctx, t, d)
}

// engine is the loop.Engine of a kind of change, with what ends a step and what aborts the change.
type engine struct {
	loop.Engine
	// evidence returns what is saved at the end of a step. It is nil for a kind that saves nothing.
	evidence func(context.Context) (*snapshot.Evidence, error)
	// undo gets the brokers that are up, and returns the settings that it could not set back.
	undo func(ctx context.Context, up []int32) (staged.Facts, error)
}

func (c *Change) engine(t Tools) engine {
	m := moves.New(&c.Plan, &c.State, t.Tools, c.write)
	switch c.Plan.Kind.Rules().Engine() {
	case staged.MovesEngine:
		return engine{Engine: m, undo: m.Undo}
	case staged.HandoverEngine:
		h := cutover.New(&c.Plan, &c.State, t.Tools, c.write)
		return engine{
			Engine:   h,
			evidence: func(ctx context.Context) (*snapshot.Evidence, error) { return Take(ctx, &c.Plan, t) },
			undo:     func(ctx context.Context, _ []int32) (staged.Facts, error) { return staged.Facts{}, h.Undo(ctx) },
		}
	}
	e := &topicEngine{watcher: watcher{c: c, t: t}, moves: m, mustSwitch: c.State.Step == staged.Switch}
	return engine{
		Engine:   e,
		evidence: func(context.Context) (*snapshot.Evidence, error) { return e.reading.Now, nil },
		undo:     e.undo,
	}
}

// conclude writes into the journal that the present step is done, or has stopped.
func (c *Change) conclude(ctx context.Context, t Tools, d staged.Decision) error {
	step := c.State.Step
	if d.Word == staged.Halt { // Handed has what --resume accepts
		return c.write(staged.Entry{Step: step, Event: staged.Stopped, Note: d.Text, Facts: staged.Facts{Handed: d.Handed}})
	}
	if step == staged.Reconcile { // after the last entry, no run could make up for it
		if err := c.releaseSenders(ctx, t); err != nil {
			return err
		}
	}
	return c.write(staged.Entry{Step: step, Event: staged.Done, Note: d.Text, Facts: d.Cleared().Data()})
}

// Resume goes on after a stop condition, and accepts its obstacles.
func (c *Change) Resume(why string) error {
	return c.write(staged.Entry{Step: c.State.Step, Event: staged.Resumed, Note: why, Facts: staged.Facts{Handed: c.State.Handed.OnResume}})
}

// AcceptListed accepts the obstacles of the plan before its first step, as Resume would after a stop at them.
func (c *Change) AcceptListed(why string) error {
	return c.write(staged.Entry{Step: c.State.Step, Event: staged.Resumed, Note: why, Facts: staged.Facts{Handed: c.Plan.Handover.Accept}})
}

// IsAtObstacles reports whether the change is stopped at obstacles, which Recheck can look for again.
func (c *Change) IsAtObstacles() bool { return c.State.Stopped != "" && c.State.Handed.OnResume != nil }

// Recheck goes on after a stop at obstacles, and accepts none of them.
func (c *Change) Recheck() error {
	return c.write(staged.Entry{Step: c.State.Step, Event: staged.Resumed, Note: "checking the obstacles again"})
}

// Abort ends a change, and takes back what can be taken back.
func (c *Change) Abort(ctx context.Context, t Tools, why string) (err error) {
	var left staged.Facts
	if c.State.Switched {
		if left, err = c.undo(ctx, t); err != nil {
			return fmt.Errorf("undo the %s: %w", c.Plan.Title(), err)
		}
	}
	if err := c.releaseSenders(ctx, t); err != nil {
		return err
	}
	return c.write(staged.Entry{Step: c.State.Step, Event: staged.Aborted, Note: why, Facts: left})
}

// Leftovers names the settings that a change which is over could not set back, because their
// brokers were down. Until then, its throttles are in use, or it will retry them.
func (c *Change) Leftovers() (all []string) {
	if !c.State.Over() {
		return nil
	}
	left := c.State.Throttles
	if c.State.Aborted {
		left = slices.Concat(left, c.State.Replaced)
	}
	for _, s := range left {
		all = append(all, fmt.Sprintf("%s of %v", s.Key, s.Of))
	}
	return all
}
