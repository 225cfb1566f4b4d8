package eventlog

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// pauseTick is how exact the start of a pause is.
	pauseTick = time.Second
	// minPause is the shortest pause that is recorded. No shorter one can cause a finding on another node.
	minPause = checkInterval
)

// watchPauses records when the process did not run, as after SIGSTOP or on a frozen host. Such a node has seen nothing,
// so its history must not pass for proof that nothing happened.
func (c *Log) watchPauses(ctx context.Context) {
	for last := time.Now(); wait.Sleep(ctx, pauseTick) == nil; {
		now := time.Now()
		if gap := now.Sub(last); gap >= minPause { // by the monotonic clock, so setting the time is no pause
			c.Note(history.Event{AtMs: now.Add(-gap).UnixMilli(), Kind: history.Paused, Node: &c.opts.NodeID, TookMs: gap.Milliseconds()})
		}
		last = now
	}
}
