package change

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// mover does what staged.Next orders. It remembers since when a wave has made no progress, and
// since when there has been trouble.
type mover struct {
	c            *Change
	t            Tools
	lowestLeft   int64
	progressAt   time.Time
	troubleSince time.Time
	// actedAt is when it last wrote to the journal, and took is how long the last reading has taken.
	actedAt time.Time
	took    time.Duration
}

// move works on a step of a change of the whole cluster, until it is done, must stop, or has waited too long.
func (c *Change) move(ctx context.Context, t Tools, step staged.Name) (staged.Decision, error) {
	m, w := &mover{c: c, t: t}, newWait(t, step)
	for {
		d, err := m.advance(ctx)
		if ctx.Err() != nil && w.last.Word != "" {
			return w.last, nil
		}
		if err != nil {
			return w.last, err
		}
		if w.tell(d); d.Cleared() != nil || d.Word == staged.Halt {
			return d, c.conclude(step, d)
		}
		if !w.goesOn(ctx, m) {
			return d, nil
		}
	}
}

// beside moves the replicas of one topic, while its stop conditions are watched as in any change.
// It returns the decision that counts: that about the topic, or its own.
func (m *mover) beside(ctx context.Context, ofTopic staged.Decision) (staged.Decision, error) {
	if m.c.Plan.Placement == nil || ofTopic.Word == staged.Halt || ofTopic.Word == staged.Open {
		return ofTopic, nil
	}
	d, err := m.advance(ctx)
	if d.Cleared() != nil {
		return ofTopic, err
	}
	return d, err
}

// advance reads the cluster once, and does what is due.
func (m *mover) advance(ctx context.Context) (staged.Decision, error) {
	began := time.Now()
	r, err := look(ctx, &m.c.Plan, m.c.State.Step, m.t)
	if err != nil {
		return staged.Decision{}, err
	}
	if m.took = time.Since(began); m.lowestLeft > 0 {
		r.StillMs = began.Sub(m.progressAt).Milliseconds()
	}
	if !m.troubleSince.IsZero() {
		r.TroubleMs = time.Since(m.troubleSince).Milliseconds()
	}
	o := staged.Next(&m.c.Plan, &m.c.State, r)
	m.note(o)
	if o.Action == "" {
		return o.Decision, nil
	}
	err = m.do(ctx, o, r)
	if err != nil && o.Word != staged.Halt && (kerr.IsRetriable(err) || cluster.GapOf("", err).Cause == cover.Silent) {
		m.actedAt = time.Time{} // so that the next try comes after a whole pause
		return staged.Decision{Word: staged.Waits, Text: err.Error() + "; it is tried again"}, nil
	}
	return o.Decision, err
}

func (m *mover) note(o staged.Order) {
	switch {
	case !o.Trouble && o.Word != staged.Open:
		m.troubleSince = time.Time{}
	case o.Trouble && m.troubleSince.IsZero():
		m.troubleSince = time.Now()
	}
	switch {
	case o.Action == staged.Settle:
		m.lowestLeft = 0
	case o.Left > 0 && (m.lowestLeft == 0 || o.Left < m.lowestLeft):
		m.lowestLeft, m.progressAt = o.Left, time.Now()
	}
	if o.Action == staged.Settle && len(o.Wave) > 0 {
		m.progressAt = time.Now()
	}
}

// every returns the pause before the next reading. It is short after an action, which often takes
// only a moment, and long on a cluster that is slow to read.
func (m *mover) every() time.Duration {
	return max(m.took, min(cmp.Or(m.t.Every, defaultEvery), 50*time.Millisecond+time.Since(m.actedAt)/4))
}

func (m *mover) write(event staged.Event, o staged.Order, f staged.Facts) error {
	m.actedAt = time.Now()
	return m.c.write(staged.Entry{Step: m.c.State.Step, Event: event, Action: o.Action, Note: o.Text, Facts: f})
}

// do carries out an action. The journal has it before the cluster does.
func (m *mover) do(ctx context.Context, o staged.Order, r *staged.Survey) error {
	s := &m.c.State
	switch o.Action {
	case staged.Submit:
		return m.submit(ctx, o)
	case staged.Settle:
		left, err := configure(ctx, m.t, s.Throttles, o.Up)
		if err != nil {
			return err
		}
		return m.write(staged.Acted, o, staged.Facts{Wave: o.Wave, Throttles: left})
	}
	old, err := present(ctx, m.t, o.Settings, s.Replaced)
	if err != nil {
		return err
	}
	// What is only repeated until it shows gets no further entries.
	last := m.c.Journal[len(m.c.Journal)-1]
	if last.Action != o.Action || len(old) > 0 {
		if err := m.write(staged.Acting, o, staged.Facts{Replaced: old}); err != nil {
			return err
		}
	}
	if err := m.request(ctx, o, r); err != nil || slices.Contains(s.Did, o.Action) {
		return err
	}
	return m.write(staged.Acted, o, staged.Facts{})
}

func (m *mover) submit(ctx context.Context, o staged.Order) (err error) {
	var slow []staged.Setting
	if pl := m.c.Plan.Placement; pl.Throttle {
		slow = throttles(o.Wave, o.Up, pl.BytesPerSecond)
	}
	facts := o.Facts
	if facts.Throttles, err = present(ctx, m.t, slow, m.c.State.Throttles); err != nil {
		return err
	}
	if err := m.write(staged.Acting, o, facts); err != nil {
		return err
	}
	if _, err := configure(ctx, m.t, slow, o.Up); err != nil {
		return err
	}
	targets := map[cluster.TopicPartition][]int32{}
	for _, move := range o.Wave {
		targets[staged.PlaceOf(move)] = move.To
	}
	ctx, cancel := context.WithTimeout(ctx, m.t.Timeout)
	defer cancel()
	if err := m.t.Cluster.Move(ctx, targets); err != nil {
		return err
	}
	return m.write(staged.Acted, o, staged.Facts{})
}

// maxElections bounds the partitions of one request for leaders.
const maxElections = 1000

func (m *mover) request(ctx context.Context, o staged.Order, r *staged.Survey) error {
	ctx, cancel := context.WithTimeout(ctx, m.t.Timeout)
	defer cancel()
	node := m.c.Plan.Placement.Node
	switch o.Action {
	case staged.Cancel:
		return m.t.Cluster.Cancel(ctx, o.Partitions)
	case staged.Create:
		return createInternal(ctx, m.t)
	case staged.Prefer:
		return m.t.Cluster.Elect(ctx, cluster.Preferred, o.Partitions[:min(len(o.Partitions), maxElections)])
	case staged.RemoveVote:
		return m.t.Cluster.RemoveVoter(ctx, r.Layout.ID, *r.Quorum.Voter(node))
	case staged.Forget:
		return m.t.Cluster.Unregister(ctx, node)
	}
	_, err := configure(ctx, m.t, o.Settings, o.Up)
	return err
}

// createInternal asks for the coordinators of a group and of a transaction, which makes a cluster
// create their topics. If it does not within the time of ctx, its settings ask for more brokers
// than it has, and so for no lone replica.
func createInternal(ctx context.Context, t Tools) error {
	for kind := range staged.InternalTopics() {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKey = int8(kind), "tidemark-change"
		req.CoordinatorKeys = []string{req.CoordinatorKey}
		if _, err := req.RequestWith(ctx, t.Cluster); err != nil {
			return cluster.Failed(err, "ask for a coordinator")
		}
	}
	for quickly := (Tools{Every: 100 * time.Millisecond}); ; {
		reading, err := t.Cluster.Layout(ctx, staged.InternalTopics())
		layout, _ := reading.Seen()
		if err == nil && !slices.ContainsFunc(layout.Topics, func(topic cluster.Topic) bool { return topic.Err != nil }) || !quickly.pause(ctx) {
			return nil
		}
	}
}

// withdraw cancels the moves that a change has under way, and sets back what it has set. It returns
// the settings of brokers that are down.
func (c *Change) withdraw(ctx context.Context, t Tools, up []int32) (left staged.Facts, err error) {
	if len(c.State.Wave) > 0 {
		one, cancel := context.WithTimeout(ctx, t.Timeout)
		defer cancel()
		moves, err := t.Cluster.Reassignments(one)
		if err != nil {
			return left, err
		}
		var running []cluster.TopicPartition
		for _, m := range staged.Running(&c.State, moves) {
			running = append(running, m.Place())
		}
		if err := t.Cluster.Cancel(one, running); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return left, err
		}
	}
	if left.Throttles, err = configure(ctx, t, c.State.Throttles, up); err != nil {
		return left, err
	}
	left.Replaced, err = configure(ctx, t, c.State.Replaced, up)
	return left, err
}

// Leftovers names the settings that a change which is over could not set back, because their
// brokers were down.
func (c *Change) Leftovers() (all []string) {
	left := c.State.Throttles
	if c.State.Aborted {
		left = slices.Concat(left, c.State.Replaced)
	}
	for _, s := range left {
		all = append(all, fmt.Sprintf("%s of %v", s.Key, s.Of))
	}
	return all
}
