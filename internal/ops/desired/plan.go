package desired

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/text/words"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// Prepared is a difference with the plans that make it.
type Prepared struct {
	*Difference
	// Warnings tell of harm that is no reason to refuse, such as a right that somebody loses.
	Warnings []string
	// Steps are in the order in which they must be applied. An application finds its topics and its login before it has
	// the right to use them, and a user is deleted last.
	Steps []*admin.Plan
}

// Prepare has the cluster check each change of a difference, and refuses those that would lose records. rules are those
// that the difference was made from.
func (c Cluster) Prepare(ctx context.Context, f File, d *Difference, rules access.Rules, passwords map[string]string) (*Prepared, error) {
	p := &Prepared{Difference: d}
	var planners []func(context.Context) (*admin.Plan, error)
	add := func(planner func(context.Context) (*admin.Plan, error)) { planners = append(planners, planner) }
	for _, t := range d.create {
		add(func(ctx context.Context) (*admin.Plan, error) { return c.planTopic(ctx, f, t) })
	}
	for _, a := range d.alter {
		add(func(ctx context.Context) (*admin.Plan, error) { return c.planSettings(ctx, f, d, a) })
	}
	for _, u := range d.setPasswords {
		add(func(context.Context) (*admin.Plan, error) { return c.planPassword(u, passwords[u.Name]), nil })
	}
	if !d.acls.Empty() {
		add(func(ctx context.Context) (*admin.Plan, error) { return c.planACLs(ctx, d, rules) })
	}
	for _, q := range d.quotas {
		add(func(ctx context.Context) (*admin.Plan, error) { return c.planQuota(ctx, f, d, q) })
	}
	for _, u := range d.deleteUsers {
		add(func(context.Context) (*admin.Plan, error) { return c.planDeletion(u), nil })
	}
	for _, planner := range planners {
		limited, cancel := c.step(ctx)
		step, err := planner(limited)
		cancel()
		if err != nil {
			return nil, err
		}
		p.Steps = append(p.Steps, step)
		p.Warnings = append(p.Warnings, step.Warnings...)
		p.Notes = append(p.Notes, step.Doubts...)
	}
	return p, nil
}

func (c Cluster) planTopic(ctx context.Context, f File, t Topic) (*admin.Plan, error) {
	asked := admin.NewTopic{Name: t.Name, Partitions: cmp.Or(t.Partitions, -1), Replicas: cmp.Or(t.Replicas, -1), Settings: t.Settings}
	plan, err := admin.PlanCreate(ctx, c.Reader, asked)
	if err != nil {
		return nil, f.locate(t.lineOf(err), err)
	}
	return about(t, plan), nil
}

func (c Cluster) planSettings(ctx context.Context, f File, d *Difference, a alteration) (*admin.Plan, error) {
	plan, err := admin.PlanSettings(ctx, c.Reader, c.Timeout, cluster.OfTopic(a.topic.Name), a.change)
	if err != nil {
		return nil, f.locate(a.topic.lineOf(err), err)
	}
	for _, e := range plan.Losing {
		d.refuseLoss(a, e)
	}
	plan.Done = "changed the settings of " + a.topic.Name
	return about(a.topic, plan), nil
}

// about names the topic in the warnings and doubts of its plan, which are shown among others.
func about(t Topic, plan *admin.Plan) *admin.Plan {
	for _, sentences := range [][]string{plan.Warnings, plan.Doubts} {
		for i, sentence := range sentences {
			sentences[i] = "topic " + t.Name + ": " + sentence
		}
	}
	return plan
}

// lineOf returns the line of the setting that an error of the cluster names, or else that of the topic.
func (t Topic) lineOf(err error) int {
	line, longest := t.line, 0
	for _, name := range slices.Sorted(maps.Keys(t.lines)) {
		if strings.Contains(err.Error(), name) && len(name) > longest {
			line, longest = t.lines[name], len(name)
		}
	}
	return line
}

// locate adds a line of the file to an error of the cluster, unless it is 0.
func (f File) locate(line int, err error) error {
	failed, ok := errors.AsType[*cluster.Error](err)
	if !ok || line == 0 {
		return err
	}
	located := *failed
	located.What = fmt.Sprintf("%s, line %d: %s", f.Name, line, failed.What)
	return &located
}

// planPassword keeps the mechanisms of a user that exists.
func (c Cluster) planPassword(u access.User, password string) *admin.Plan {
	plan, credentials := &admin.Plan{Done: "set the password of " + u.Name}, u.Credentials
	if len(credentials) == 0 {
		plan.Done, credentials = "added user "+u.Name, access.DefaultCredentials()
	}
	return plan.OnApply(func(ctx context.Context) error { return access.SetPassword(ctx, c.Reader, u, password, credentials) })
}

func (c Cluster) planDeletion(u access.User) *admin.Plan {
	plan := &admin.Plan{Done: "deleted user " + u.Name}
	return plan.OnApply(func(ctx context.Context) error { return access.DeleteUser(ctx, c.Reader, u) })
}

func (c Cluster) planACLs(ctx context.Context, d *Difference, rules access.Rules) (*admin.Plan, error) {
	var coming []string
	for _, u := range d.setPasswords {
		coming = append(coming, u.Name)
	}
	weighed, err := access.Weigh(ctx, c.Reader, rules, d.acls, coming...)
	if err != nil {
		return nil, err
	}
	plan := &admin.Plan{
		Done:    "changed " + words.Of(len(d.acls.Add)+len(d.acls.Remove), "ACL"),
		Timeout: c.Timeout * time.Duration(access.Requests(d.acls)),
		Doubts:  weighed.Notes,
	}
	for _, loss := range weighed.Losses {
		plan.Warnings = append(plan.Warnings, loss.Sentence("loses"))
	}
	return plan.OnApply(func(ctx context.Context) error {
		_, err := access.Apply(ctx, c.Reader, d.acls)
		return err
	}), nil
}

func (c Cluster) planQuota(ctx context.Context, f File, d *Difference, q quotaChange) (*admin.Plan, error) {
	plan, err := admin.PlanQuota(ctx, c.Reader, q.entity, q.set, q.unset)
	if err != nil {
		return nil, f.locate(f.quotaLines[q.entity.String()], err)
	}
	isItsUser := func(u access.User) bool { return q.entity.User != nil && u.Name == *q.entity.User }
	if slices.ContainsFunc(d.setPasswords, isItsUser) {
		plan.Doubts = nil // the user is not there yet, but its name is no slip
	}
	return plan, nil
}

// How long and how often the brokers are asked whether they show a file.
const (
	settleFor   = 5 * time.Second
	settleEvery = 100 * time.Millisecond
)

// Settle gives the brokers a moment to learn of the topics and quotas that the controller has confirmed, so that the
// next run finds them. The changes of users and ACLs wait by themselves.
func (c Cluster) Settle(ctx context.Context, f File, o Options) {
	ctx, cancel := context.WithTimeout(ctx, settleFor)
	defer cancel()
	f.Users, f.ACLs = nil, nil
	_ = wait.Until(ctx, settleEvery, func() (bool, error) { // the changes stand whether they show or not
		reading, err := c.ReadState(ctx, f, nil, o)
		state, gaps := cover.Seen(reading)
		return len(gaps) == 0 && !Diff(f, state, o).Drifts(), err
	})
}
