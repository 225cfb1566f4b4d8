package log

import (
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/epochcache"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Methods that only tests need.

// Flush fsyncs the log now, as the scheduler does, in the caller's goroutine.
func (l *Log) Flush() error {
	if err := l.usable(); err != nil {
		return err
	}
	return l.syncNow()
}

// runRound serves the logs that somebody waits for, as far as the journal can.
func (d *dataDir) runRound() error { return d.disk.RunRound(false) }

// SegmentInfo describes one segment.
type SegmentInfo struct {
	BaseOffset     int64
	SizeBytes      int64
	MaxTimestampMs int64
	Active         bool
}

func (l *Log) Segments() []SegmentInfo {
	var out []SegmentInfo
	for _, s := range l.segs.View() {
		latest, err := s.MaxTimestamp()
		if err != nil {
			panic(err)
		}
		out = append(out, SegmentInfo{s.BaseOffset(), s.Size(), latest.TimestampMs, s == l.segs.Active()})
	}
	return out
}

func (l *Log) SegmentCount() int { return len(l.segs.View()) }

func (l *Log) EpochEntries() []epochcache.Entry { return l.epochs.Entries() }

func (l *Log) Path() string { return l.dir.Path() }

func (l *Log) path(name string) string { return l.segs.Path(name) }

func (l *Log) walk(from int64, fn func(record.Batch, *segment.Segment) error) error {
	return l.segs.Walk(from, fn)
}

// AbortedTxns returns the aborted transactions that overlap [from, upper).
func (l *Log) AbortedTxns(from, upper int64) (found []index.AbortedTxn, err error) {
	err = l.segs.Read(func(v segments.View) (err error) {
		found, err = v[v.Floor(from):].Aborted(from, upper, l.repairTxns)
		return err
	})
	return found, l.storage(err, "aborted transactions")
}

func (l *Log) Config() *config.TopicConfig { return l.cfg.Load() }

// CleanNow cleans all logs that are due, and returns how many cleanings that took. Before
// StartRetention it does nothing.
func (m *Manager) CleanNow() int {
	n := 0
	for m.cleaner.CleanNext() {
		n++
	}
	return n
}
