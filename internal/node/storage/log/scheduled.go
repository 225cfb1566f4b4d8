package log

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// scheduled is a log as the scheduler of its disk sees it. It implements scheduler.Log.
type scheduled struct{ *Log }

func (l scheduled) UnwrittenBytes() int64 { return l.segs.UnwrittenBytes() }
func (l scheduled) OnJournaled()          { l.raiseDurable(l.journaled) }
func (l scheduled) SyncJournaled() error  { return l.syncJournaled() }
func (l scheduled) OnDurable()            { l.onDurable() }

func (l scheduled) TailBytes() int64 {
	if l.gone.Load() {
		return 0
	}
	return l.tailBytes()
}

func (l scheduled) WriteStep(maxBytes int64) (int64, error) {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	if l.syncErr != nil || l.gone.Load() {
		return 0, l.syncErr
	}
	writtenBytes, err := l.segs.WriteStep(maxBytes)
	if err == nil || l.gone.Load() {
		return writtenBytes, nil
	}
	if !vfs.MayRepeatSync(err) {
		l.syncErr = err
	}
	return 0, err
}

func (l scheduled) WriteOut() {
	if !l.gone.Load() {
		l.segs.NextToDisk().WriteOut()
	}
}

func (l scheduled) IsBehind() bool { return !l.gone.Load() && l.segs.Active().IsBehind() }

func (l scheduled) WriteBehind() int64 {
	if !l.IsBehind() {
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
// transaction marker is always fsynced at once, because its coordinator waits, or the next fetch of a follower.
func (l *Log) syncDelay(end int64, marker, catchesUp bool) time.Duration {
	cfg := l.cfg.Load()
	atOnce := strict(l, cfg) || marker || end-l.durable.Load() >= cfg.FlushMessages
	switch {
	case atOnce && catchesUp:
		return scheduler.CatchingUp
	case atOnce:
		return scheduler.Awaited
	case cfg.Durability == config.Replicated, cfg.FlushMs < time.Hour.Milliseconds():
		return time.Duration(min(cfg.FlushMs, scheduler.MaxDelay.Milliseconds())) * time.Millisecond
	}
	return scheduler.AtCheckpoint
}
