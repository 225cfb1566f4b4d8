package change

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/change/retention"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// Tools are what a change needs to read and to change the cluster.
type Tools struct {
	Cluster *cluster.Reader
	// Source is the other cluster of a change that hands topics over, and Moved names further groups that it leaves alone.
	Source   *cluster.Reader
	Moved    []string
	Surveyor *survey.Surveyor
	Effects  *source.Effects // those of the surveyor, or nil
	Lines    line.Options
	Timeout  time.Duration
	// ID finds the id of a record. If it is nil, the plan's place is looked at without decoding.
	ID source.ID
	// Outbox is that of the plan, if it names one.
	Outbox Outbox
	// Every is the time between two readings (1 s).
	Every time.Duration
	// Wait is how long Step waits for its condition, 0 for no limit. It never cuts a reading
	// or the switch short.
	Wait time.Duration
	// WhileMoving lets Wait begin again whenever moves of replicas make progress.
	WhileMoving bool
	// Patience is how long Step waits for something that it does not see, such as a coordinator
	// that is being elected. With 0, that is as long as Wait.
	Patience time.Duration
	// FromStart are the groups that begin a partition without a commit at its start.
	FromStart []string
	// SendersEnded means that the processes of all senders have ended. Otherwise one may only be
	// paused, and a change of partitions lasts until it has learned of the new ones.
	SendersEnded bool
	// Say is called with each new decision.
	Say func(staged.Name, staged.Decision)
}

// Outbox is an outbox whose publisher can be held. Both methods can be repeated.
type Outbox interface {
	Hold(context.Context) error
	Release(context.Context) error
}

// NewTools returns the tools for a cluster. effects may be nil.
func NewTools(r *cluster.Reader, timeout time.Duration, effects *source.Effects) Tools {
	timeout = cmp.Or(timeout, cluster.DefaultTimeout)
	o := survey.Options{Ages: true, Timeout: timeout, Cluster: r}
	if effects != nil {
		o.Effects = effects
	}
	return Tools{Cluster: r, Surveyor: survey.New(r.Client(), o), Effects: effects, Timeout: timeout}
}

func (t Tools) meter() retention.Meter {
	return retention.Meter{Cluster: t.Cluster, Timeout: t.Timeout}
}

const defaultEvery = time.Second

// pause waits for the next reading. It returns false if ctx ends first.
func (t Tools) pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(cmp.Or(t.Every, defaultEvery)):
		return true
	}
}

// ErrOtherCluster means that the change was planned for another cluster.
var ErrOtherCluster = errors.New("the change was planned for another cluster")

// Take reads the part of the cluster that matters to a plan: its topics, and its groups. If
// the plan names no group, all groups of the cluster are read.
func Take(ctx context.Context, p *staged.Plan, t Tools) (*evidence.Evidence, error) {
	if len(p.Groups) == 0 {
		return take(ctx, p, t, nil)
	}
	return take(ctx, p, t, p.Groups)
}

func take(ctx context.Context, p *staged.Plan, t Tools, groups []string) (*evidence.Evidence, error) {
	topics := []string{p.Topic}
	if p.New != "" {
		topics = append(topics, p.New)
	}
	if p.Handover != nil {
		topics = p.Handover.Names()
	}
	now, err := evidence.Take(ctx, evidence.Options{
		Surveyor: t.Surveyor, Lines: p.Thresholds(t.Lines), Topics: topics, Groups: groups, Timeout: t.Timeout, Why: p.Why, NoMarks: true,
	})
	switch {
	case err != nil:
		return now, err
	case p.Cluster != "" && now.Cluster.ID != p.Cluster:
		return nil, ErrOtherCluster
	}
	return now, nil
}

// Begin saves the state before the first step, unless that was done already.
func (c *Change) Begin(ctx context.Context, t Tools) error {
	if c.Plan.Kind.OfCluster() { // the plan has where the replicas were
		return nil
	}
	dir := c.Plan.Before
	if dir == "" {
		dir = filepath.Join(c.Dir, beforeDir)
		if _, err := os.Stat(filepath.Join(dir, evidence.ManifestFile)); err != nil {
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
	if c.before, err = evidence.Load(dir); err != nil {
		return err
	}
	if c.before.Cluster.ID != c.Plan.Cluster {
		return ErrOtherCluster
	}
	return nil
}

func save(ctx context.Context, dir string, e *evidence.Evidence) error {
	if err := evidence.Prepare(dir); err != nil {
		return err
	}
	_, err := evidence.Save(ctx, dir, e, nil)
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
	if c.Plan.Kind.OfCluster() {
		return c.move(ctx, t, step)
	}
	if c.Plan.Handover != nil {
		return c.handOver(ctx, t, step)
	}
	return c.await(ctx, t, step)
}

// await reads and judges until a step is over. In the step Switch, it changes the cluster as
// soon as that is cleared.
func (c *Change) await(ctx context.Context, t Tools, step staged.Name) (staged.Decision, error) {
	w, m, waited := watcher{c: c, t: t}, &mover{c: c, t: t}, newWait(t, step)
	mustAct := step == staged.Switch
	for {
		r, err := w.read(ctx, mustAct)
		if ctx.Err() != nil && waited.last.Word != "" {
			return waited.last, nil
		}
		if err != nil {
			return waited.last, err
		}
		judge := staged.Judge
		if mustAct {
			judge = staged.Ready
		}
		d := judge(&c.Plan, &c.State, r)
		if step == staged.Switch && !mustAct {
			if d, err = m.beside(ctx, d); err != nil {
				return d, fmt.Errorf("change %s: %w", c.Plan.Topic, err)
			}
		}
		switch {
		case d.Cleared() != nil && mustAct:
			if err := c.act(ctx, t, d.Cleared(), r.Now); err != nil {
				return d, fmt.Errorf("change %s: %w", c.Plan.Topic, err)
			}
			mustAct = false
			continue
		case d.Cleared() != nil && !w.listed: // a group may have come since the first reading
			w.groups = nil
			continue
		case d.Word == staged.Waits && step == staged.Switch && !mustAct && c.switcher().whileWaiting != nil:
			if err := c.switcher().whileWaiting(c, ctx, t, r.Now); err != nil {
				return d, err
			}
		}
		if waited.tell(d); d.Cleared() != nil || d.Word == staged.Halt {
			return d, c.end(ctx, t, step, d, r.Now)
		}
		if !waited.goesOn(ctx, m) {
			return d, nil
		}
	}
}

// end saves the evidence of a step and writes its result into the journal.
func (c *Change) end(ctx context.Context, t Tools, step staged.Name, d staged.Decision, now *evidence.Evidence) error {
	if err := save(ctx, c.evidenceDir(step), now); err != nil {
		return err
	}
	if step == staged.Reconcile && d.Cleared() != nil { // after the last entry, no run could make up for it
		if err := c.withOutbox(ctx, t, Outbox.Release); err != nil {
			return fmt.Errorf("release the outbox: %w", err)
		}
	}
	return c.conclude(step, d)
}

// conclude writes into the journal that a step is done, or has stopped.
func (c *Change) conclude(step staged.Name, d staged.Decision) error {
	facts := d.Cleared()
	if facts == nil {
		return c.write(staged.Entry{Step: step, Event: staged.Stopped, Note: d.Text})
	}
	return c.write(staged.Entry{Step: step, Event: staged.Done, Note: d.Text, Facts: facts.Data()})
}

// Resume goes on after a stop condition.
func (c *Change) Resume(why string) error {
	return c.write(staged.Entry{Step: c.State.Step, Event: staged.Resumed, Note: why})
}

// Abort ends a change, and takes back what can be taken back.
func (c *Change) Abort(ctx context.Context, t Tools, why string) (err error) {
	var left staged.Facts
	if c.State.Switched {
		if left, err = c.undo(ctx, t); err != nil {
			return fmt.Errorf("take back the %s: %w", c.Plan.Title(), err)
		}
	}
	if err := c.withOutbox(ctx, t, Outbox.Release); err != nil {
		return fmt.Errorf("release the outbox: %w", err)
	}
	return c.write(staged.Entry{Step: c.State.Step, Event: staged.Aborted, Note: why, Facts: left})
}
