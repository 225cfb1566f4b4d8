package log

import (
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// trickleBytes is how much of a log may wait before it is handed to the disk. It is more than a
// log can hold in memory plus one step, so there is always a step to write.
const trickleBytes = 3 * segment.BehindStep

// trickle hands strict logs to the disk while they grow. Otherwise a checkpoint would write all
// that the journal has at once, and each round of the journal would wait behind it in the disk's queue.
// The work is on a goroutine of its own, because the kernel may block it.
type trickle struct {
	logs logQueue
	due  atomic.Int32 // calls of add that run has not served
}

func (t *trickle) add(l *Log) {
	if t.logs.add(l) && t.due.Add(1) == 1 {
		go t.run()
	}
}

func (t *trickle) run() {
	for n := t.due.Load(); n > 0; n = t.due.Add(-n) {
		for _, l := range t.logs.take() {
			if !l.gone.Load() {
				l.segs.NextToDisk().WriteBehind()
			}
		}
	}
}
