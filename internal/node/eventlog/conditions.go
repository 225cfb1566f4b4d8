package eventlog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// checkInterval is how exact the start and the end of a finding are.
	checkInterval = 5 * time.Second
	// slowChecks is how many intervals pass between two checks of a condition that must hold for minutes.
	slowChecks = 6
	// maxEpisodes limits the subjects that are followed at a time. Further ones are left out.
	maxEpisodes = 256
)

// Condition is something that can alert.
type Condition struct {
	Kind finding.Kind
	// For is how long it must hold to become a finding, which is then dated at the first check that saw it.
	For time.Duration
	// Linger is how long it must be gone to end, so that bursts of a counter make one finding.
	Linger time.Duration
	// Check returns the subjects for which it holds now. It must not wait for a disk or a peer.
	Check func() []Subject
	// Live makes it answer history.Query.Live. Check must then be safe for concurrent use.
	Live bool
}

// Subject is what a condition holds for. Node and Name identify it.
type Subject struct {
	Node   *int32
	Name   string
	Topics []history.Topic
	// Count is the cost since the previous check.
	Count int64
	// ForMs is how long a Live condition has held.
	ForMs int64
}

// episode is a condition that holds for one subject.
type episode struct {
	history.Event // its start, with all partitions and the count so far
	// goneMs is when it was first seen not to hold, or 0.
	goneMs int64
	// The size that the history has. started is false before the first event.
	started          bool
	storedPartitions int
	storedCount      int64
}

// episodes turns checks into the events of findings. It is pure.
type episodes struct {
	nodeID int32
	open   []*episode
}

// is treats a subject without topics as another one, because a query by topic must see both ends of a finding or none.
func (e *episode) is(kind finding.Kind, s Subject) bool {
	sameNode := e.Node == s.Node || e.Node != nil && s.Node != nil && *e.Node == *s.Node
	return e.Finding.Kind == kind && sameNode && e.Finding.Subject == s.Name && (len(e.Topics) > 0) == (len(s.Topics) > 0)
}

// step takes the result of one check.
func (es *episodes) step(c *Condition, subjects []Subject, nowMs int64) (events []history.Event) {
	for i, s := range subjects {
		if len(es.open) < maxEpisodes && !slices.ContainsFunc(es.open, func(e *episode) bool { return e.is(c.Kind, s) }) {
			es.open = append(es.open, &episode{Event: history.Event{
				AtMs: nowMs, Kind: history.FindingStarted, Key: fmt.Sprintf("%d/%d/%s/%d", nowMs, es.nodeID, c.Kind, i),
				Node: s.Node, Topics: s.Topics, Finding: &history.Finding{Kind: c.Kind, Subject: s.Name},
			}})
		}
	}
	es.open = slices.DeleteFunc(es.open, func(e *episode) bool {
		if e.Finding.Kind != c.Kind {
			return false
		}
		if i := slices.IndexFunc(subjects, func(s Subject) bool { return e.is(c.Kind, s) }); i >= 0 {
			e.add(subjects[i])
			if e.isDue(c, nowMs) {
				events = append(events, e.start())
			}
			return false
		}
		if e.goneMs == 0 {
			e.goneMs = nowMs
		}
		if nowMs-e.goneMs < c.Linger.Milliseconds() {
			return false
		}
		events = append(events, e.end(nowMs)...)
		return true
	})
	return events
}

// interrupt ends all findings, because the node stops.
func (es *episodes) interrupt(nowMs int64) (events []history.Event) {
	for _, e := range es.open {
		events = append(events, e.end(nowMs)...)
	}
	es.open = nil
	return events
}

func (e *episode) add(s Subject) {
	e.goneMs = 0
	e.Finding.Count += s.Count
	e.Topics = history.Merge([]history.Event{{Key: e.Key, Topics: e.Topics}, {Key: e.Key, Topics: s.Topics}})[0].Topics
}

// isDue reports whether the start is to be stored. That happens again whenever the cost has doubled, so that an ongoing
// finding shows its size, and a crash keeps it.
func (e *episode) isDue(c *Condition, nowMs int64) bool {
	if !e.started {
		return nowMs-e.AtMs >= c.For.Milliseconds()
	}
	return e.Partitions() > 2*e.storedPartitions || e.Finding.Count > 2*e.storedCount
}

func (e *episode) start() history.Event {
	e.started, e.storedPartitions, e.storedCount = true, e.Partitions(), e.Finding.Count
	start := e.Event
	start.Finding = new(*e.Finding)
	return start
}

func (e *episode) end(nowMs int64) (events []history.Event) {
	if !e.started {
		return nil
	}
	if e.Partitions() > e.storedPartitions {
		events = append(events, e.start())
	}
	if e.goneMs == 0 {
		return append(events, interruption(e.Event, nowMs))
	}
	end := e.Event
	end.Kind, end.AtMs = history.FindingEnded, e.goneMs
	return append(events, end)
}

// interruption ends a finding that still held when the node last saw it.
func interruption(start history.Event, atMs int64) history.Event {
	end := start
	end.Kind, end.AtMs, end.Finding = history.FindingEnded, max(atMs, start.AtMs), new(*start.Finding)
	end.Finding.Interrupted = true
	return end
}

// Watch records the findings of some conditions, and the pauses of the process, until ctx ends. It checks the conditions at
// the same times as the Sampler.
func (c *Log) Watch(ctx context.Context, conditions []Condition) {
	c.conditions.Store(&conditions)
	go c.watchPauses(ctx)
	for round := 0; wait.Sleep(ctx, untilNext(checkInterval.Milliseconds())) == nil; round++ {
		atMs := wholeSecondMs()
		for i := range conditions {
			if condition := &conditions[i]; condition.For <= time.Minute || round%slowChecks == 0 {
				c.noteCheck(ctx, condition, condition.Check(), atMs)
			}
		}
	}
}

// live answers history.Query.Live. It reads no file, and so works while every disk hangs.
func (c *Log) live() history.Answer {
	a := c.Bare()
	conditions := c.conditions.Load()
	if conditions == nil {
		return a
	}
	for _, condition := range *conditions {
		if !condition.Live {
			continue
		}
		for _, s := range condition.Check() {
			a.Events = append(a.Events, history.Event{
				AtMs: a.NowMs - s.ForMs, TookMs: s.ForMs, Kind: history.FindingStarted, Node: s.Node,
				Finding: &history.Finding{Kind: condition.Kind, Subject: s.Name},
			})
		}
	}
	return a
}

func (c *Log) noteCheck(ctx context.Context, condition *Condition, subjects []Subject, atMs int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil { // the parts of a node that stops say nothing about the cluster
		return
	}
	for _, e := range c.episodes.step(condition, subjects, atMs) {
		c.keep(e)
	}
}

func (c *Log) interruptFindings() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.episodes.interrupt(nowMs()) {
		c.keep(e)
	}
}

// closeFindings ends those that an earlier run left open, at its last sign of life. Those of groups stay open, because
// store.Monitor resumes them.
func (c *Log) closeFindings(aliveMs int64) {
	for _, e := range c.OpenFindings() {
		if e.AtMs < c.startedMs && e.Group == "" {
			c.Note(interruption(e, aliveMs))
		}
	}
}
