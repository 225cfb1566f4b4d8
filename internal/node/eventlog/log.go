package eventlog

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/history/store"
)

const (
	// burstMs is for how long events of one kind and text share a key, as the truncations after a failover do.
	burstMs = 10_000
	// maxLosses is how many losses stay in memory.
	maxLosses = 256
)

// Options configure a Log.
type Options struct {
	NodeID int32
	// RetentionCheckMs is log.retention.check.interval.ms.
	RetentionCheckMs int64
	// Static has the settings from the file, the environment and the flags.
	Static map[string]string
}

// Log is the history of one run of a node. Until Open, it has only memory.
type Log struct {
	*store.Store
	opts      Options
	files     *files
	startedMs int64
	readers   readers
	// conditions are those that Watch checks.
	conditions atomic.Pointer[[]Condition]

	closing sync.Once
	stop    chan struct{}
	done    chan struct{}

	mu        sync.Mutex
	noted     position // of the last batch of metadata
	bursts    map[burstOf]int64
	repeats   repeats
	episodes  episodes
	shortened shortenings
	losses    []history.Event
}

type burstOf struct {
	kind history.Kind
	text string
}

// New does no I/O, and starts no goroutine.
func New(o Options) *Log {
	f := &files{}
	return &Log{
		Store: store.New(f), opts: o, files: f, startedMs: nowMs(), readers: make(readers, maxReaders),
		stop: make(chan struct{}), done: make(chan struct{}), bursts: map[burstOf]int64{}, shortened: shortenings{},
		episodes: episodes{nodeID: o.NodeID},
	}
}

func nowMs() int64 { return time.Now().UnixMilli() }

// Note adds something that has happened on this node. An event without a time is happening now.
func (c *Log) Note(e history.Event) {
	if e.AtMs == 0 {
		e.AtMs = nowMs()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case e.Kind == history.Truncated, e.Kind == history.Lost:
		e.Node = &c.opts.NodeID
		e.Key = c.burstKey(&e)
	case e.Kind == history.RecordsDeleted && e.Text == history.ByRetention:
		if e.Key = c.shortened.causeOf(&e); e.Key == "" {
			return // that is the daily work of retention
		}
	case e.Kind == history.RecordsDeleted:
		e.Key = c.burstKey(&e) + "/" + e.Topics[0].ID
	case e.Kind == history.Unasked:
		e.Node = &c.opts.NodeID
		if !c.repeats.admit(e, e.AtMs) {
			return
		}
	case e.Kind == history.OffsetsReset:
		if !c.repeats.admit(history.Event{Kind: e.Kind, Group: e.Group}, e.AtMs) {
			return
		}
	}
	c.keep(e)
}

func (c *Log) burstKey(e *history.Event) string {
	of := burstOf{e.Kind, e.Text}
	if age := e.AtMs - c.bursts[of]; age > burstMs || age < -burstMs {
		c.bursts[of] = e.AtMs
	}
	return fmt.Sprintf("%d/%d", c.bursts[of], c.opts.NodeID)
}

// keep stores an event. The caller holds c.mu.
func (c *Log) keep(e history.Event) {
	c.Store.Note(e)
	c.keepLoss(e)
}

func (c *Log) keepLoss(e history.Event) {
	same := func(l history.Event) bool { return l.Kind == e.Kind && l.Key == e.Key }
	if !e.Kind.Loses() || slices.ContainsFunc(c.losses, same) {
		return
	}
	e.Topics = nil
	c.losses = history.Merge(append(c.losses, e))
	c.losses = c.losses[max(0, len(c.losses)-maxLosses):]
}

// Losses returns the newest losses without their topics, from memory. Those of earlier runs appear shortly after Open.
func (c *Log) Losses() []history.Event {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.losses)
}

// NoteMetadata adds the events of one batch of the metadata log, unless an earlier run has stored them.
func (c *Log) NoteMetadata(lastOffset, timeMs int64, events []history.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range events {
		c.shortened.see(&events[i], c.opts.RetentionCheckMs)
	}
	// A metadata log that was recovered or restored uses offsets again, but at a later time.
	if lastOffset <= c.noted.offset && timeMs <= c.noted.timeMs {
		return
	}
	c.noted = position{lastOffset, max(timeMs, c.noted.timeMs)}
	for _, e := range events {
		if timeMs >= c.startedMs {
			e.AppliedMs = nowMs()
		}
		c.keep(e)
	}
}

// Bare returns an answer that needs no file.
func (c *Log) Bare() history.Answer {
	return history.Answer{Node: c.opts.NodeID, NowMs: nowMs(), StartedMs: c.startedMs}
}

// Answer returns the events that q asks for. It ends in time, even if the disk hangs.
func (c *Log) Answer(ctx context.Context, q *history.Query) (history.Answer, error) {
	if q.Live {
		return c.live(), nil
	}
	var a history.Answer
	if err := c.readers.read(ctx, func(context.Context) { a = c.Events(q, nowMs()) }); err != nil {
		return c.Bare(), err
	}
	a.Node, a.StartedMs = c.opts.NodeID, c.startedMs
	return a, nil
}
