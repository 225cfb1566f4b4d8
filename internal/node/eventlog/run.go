package eventlog

import (
	"math"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const (
	// aliveInterval is how exact the time of a crash is.
	aliveInterval = 5 * time.Second
	// writePause is the least time between two writes, and so about what a crash may cost.
	writePause = 100 * time.Millisecond
	// clockSlackMs is how far the controller's clock may be behind, at the start of a new history.
	clockSlackMs = 5000
)

// Open notes the start, and the crash before it, and begins to write into dir. It reads only one small file. fsys
// must not report errors to the node.
func (c *Log) Open(fsys vfs.FS, dir *logdir.Dir, release string) {
	c.files.home.Store(&home{fsys, dir})
	last, found := c.files.readPulse()
	if !found {
		last = pulse{stopped: true, noted: position{math.MaxInt64, c.startedMs - clockSlackMs}}
	}
	c.mu.Lock()
	c.noted = last.noted
	c.mu.Unlock()
	if last.behind {
		c.NoteGap(last.aliveMs)
	}
	if !last.stopped && !dir.CleanStart {
		aliveMs := min(last.aliveMs, c.startedMs)
		c.Note(history.Event{AtMs: aliveMs, Kind: history.Crashed, Node: &c.opts.NodeID, TookMs: c.startedMs - aliveMs})
	}
	c.Note(history.Event{AtMs: c.startedMs, Kind: history.Started, Node: &c.opts.NodeID, Text: release})
	go c.run(last)
}

// Close notes the stop, with its reason if that is a failure. The result is closed after the last write. Only the
// first call counts, and it must follow Open.
func (c *Log) Close(failure string) <-chan struct{} {
	c.closing.Do(func() {
		c.expire(math.MaxInt64)
		c.interruptFindings()
		c.Note(history.Event{Kind: history.Stopped, Node: &c.opts.NodeID, Text: failure})
		close(c.stop)
	})
	return c.done
}

func (c *Log) run(last pulse) {
	defer close(c.done)
	p := pulse{noted: last.noted}
	c.write(&p, true)
	c.loadLosses()
	c.noteVersion()
	c.noteStatic()
	c.closeFindings(min(last.aliveMs, c.startedMs))
	if !last.stopped { // this finds the lines that were torn, and ends their gaps
		c.Events(&history.Query{Events: true, FromMs: math.MaxInt64}, nowMs())
	}
	for alive := time.Tick(aliveInterval); c.awaitWork(alive); {
		c.write(&p, false)
	}
	p.stopped = true
	c.write(&p, true)
}

// awaitWork returns false when the node stops.
func (c *Log) awaitWork(alive <-chan time.Time) bool {
	select {
	case <-c.stop:
		return false
	case <-time.After(writePause):
	}
	select {
	case <-c.stop:
		return false
	case <-c.Dirty():
	case <-alive:
		c.expire(nowMs())
	}
	return true
}

// write stores the events, and then the pulse that vouches for them.
func (c *Log) write(p *pulse, durable bool) {
	c.mu.Lock()
	noted := c.noted
	c.mu.Unlock()
	p.behind = c.Flush() != nil
	if !p.behind {
		p.noted = noted
	}
	p.aliveMs = nowMs()
	_ = c.files.writePulse(*p, durable) // the next one is tried as usual
}

func (c *Log) expire(atMs int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shortened.expire(atMs)
	for _, e := range c.repeats.end(atMs) {
		c.keep(e)
	}
}

func (c *Log) loadLosses() {
	for _, e := range c.Events(&history.Query{Events: true, Kinds: history.LossKinds()}, nowMs()).Events {
		c.mu.Lock()
		c.keepLoss(e)
		c.mu.Unlock()
	}
}
