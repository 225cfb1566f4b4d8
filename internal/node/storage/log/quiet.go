package log

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
)

// quietDelay is the time within which replicated durability begins an fsync.
const quietDelay = time.Second

// quietLogs makes the short tails of replicated logs durable together, in a round of the journal. An
// fsync of its own each second for each of a thousand quiet partitions would keep the disk busy, and the
// threads that producers need. To the flusher it is one more log, whose Sync only hands the logs on.
type quietLogs struct {
	d    *dataDir
	logs logQueue
}

// takes reports whether a log has got little enough, and may wait for quietDelay.
func (q *quietLogs) takes(l *Log, cfg *config.TopicConfig) bool {
	return q.d.m.o.Config.JournalBytes > 0 && cfg.FlushMs >= quietDelay.Milliseconds() && l.tailBytes() <= maxTailBytes
}

func (q *quietLogs) add(l *Log) {
	if q.logs.add(l) {
		q.d.loop.Defer(q, quietDelay, 0)
	}
}

// Sync implements flusher.Flushable. A log that the journal will not take gets an fsync of its own, in its turn.
func (q *quietLogs) Sync() error {
	for _, l := range q.d.journal.requestInBackground(q.logs.take()) {
		q.d.loop.Background(l, l.tailBytes())
	}
	return nil
}

// Relays implements flusher.Relay.
func (q *quietLogs) Relays() {}

// FlushUpTo implements flusher.Flushable.
func (q *quietLogs) FlushUpTo() int64 { return 0 }

// WriteOut implements flusher.Flushable.
func (q *quietLogs) WriteOut() {}

// OnDurable implements flusher.Flushable.
func (q *quietLogs) OnDurable(int64) {}

// OnFailed implements flusher.Flushable; see Log.OnFailed.
func (q *quietLogs) OnFailed(error) {}
