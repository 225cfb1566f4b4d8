package log

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
)

// scheduled is a log as the scheduler of its disk sees it. It implements scheduler.Log.
type scheduled struct{ *Log }

func (l scheduled) TailBytes() int64      { return l.tailBytes() }
func (l scheduled) UnwrittenBytes() int64 { return l.segs.Active().UnwrittenBytes() }
func (l scheduled) OnJournaled()          { l.raiseDurable(l.journaled) }
func (l scheduled) SyncJournaled() error  { return l.syncJournaled() }
func (l scheduled) OnDurable()            { l.onDurable() }

func (l scheduled) WriteOut() {
	if !l.gone.Load() {
		l.segs.NextToDisk().WriteOut()
	}
}

func (l scheduled) WriteBehind() int64 {
	if l.gone.Load() || !l.segs.Active().IsBehind() {
		return 0
	}
	return l.segs.NextToDisk().WriteBehind()
}

func (l scheduled) CopyTail(buf []byte, maxBytes int64) (journal.Entry, bool) {
	if l.tailBytes() > maxBytes || !l.cutMu.TryLock() { // a truncation holds l.mu for long, and all logs would wait
		return journal.Entry{}, false
	}
	defer l.cutMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.tailBytes()
	if n == 0 {
		return journal.Entry{}, l.durable.Load() == l.end.Load()
	}
	onlyTailUnsynced := l.usable() == nil && l.segs.OnlyTailUnsynced() && l.home.named.Load() >= l.made
	if n > min(maxBytes, l.segs.Active().Size()) || !onlyTailUnsynced {
		return journal.Entry{}, false
	}
	tail, err := l.segs.Active().ReadTail(buf, n)
	if err != nil {
		return journal.Entry{}, false // if the disk has failed, the fsync of the segment says so
	}
	l.journaled = l.mark()
	return journal.Entry{TP: l.tp, TopicID: l.TopicID(), Tail: tail}, true
}

// syncDelay returns the time within which an append that ends at offset end must be on its way to the disk. A
// transaction marker is always fsynced at once, because its coordinator waits.
func (l *Log) syncDelay(end int64, marker bool) time.Duration {
	cfg := l.cfg.Load()
	switch {
	case strict(l, cfg), marker, end-l.durable.Load() >= cfg.FlushMessages:
		return scheduler.Awaited
	case cfg.Durability == config.Replicated, cfg.FlushMs < time.Hour.Milliseconds():
		return time.Duration(min(cfg.FlushMs, scheduler.MaxDelay.Milliseconds())) * time.Millisecond
	}
	return scheduler.AtCheckpoint
}

// NewUploadJob begins an upload from the log, which must leave the disk to those who wait for it.
func (l *Log) NewUploadJob() *scheduler.Job { return l.home.disk.NewJob(l.home.m.tieredBytes.Load) }
