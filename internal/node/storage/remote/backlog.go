package remote

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

// stableEnd returns the offset at which a slice ends at the latest. The records below it are committed, their
// transactions have ended, and no power cut takes them from this log.
func stableEnd(l *log.Log) int64 { return min(l.LastStableOffset(), l.DurableEndOffset()) }

// uploadIsDue reports whether a slice should leave now, and can. It notes for the reports what waits.
func (w *writer) uploadIsDue(r Replica) (bool, error) {
	l := r.Log
	noted := l.Tiered()
	from := max(noted.End(), l.LocalStartOffset())
	if w.base != nil {
		from = max(w.base.Next(), l.LogStartOffset())
	}
	due, err := w.isDue(r, from)
	if err != nil {
		return false, err
	}
	w.p.noteDue(due, due && from >= l.LastStableOffset())
	return due && from < stableEnd(l), nil
}

// isDue reports whether the committed records from offset from on should be in the bucket by now.
func (w *writer) isDue(r Replica, from int64) (bool, error) {
	l := r.Log
	if r.Config.RemoteCopyDisabled || from >= l.HighWatermark() {
		w.waitingSince = time.Time{}
		return false, nil
	}
	if w.waitingSince.IsZero() {
		w.waitingSince = time.Now()
	}
	sizeBytes, err := l.BytesFrom(from)
	if err != nil {
		return false, local(err)
	}
	unwanted, err := l.UnwantedEnd(time.Now().UnixMilli())
	if err != nil {
		return false, local(err)
	}
	cfg := w.p.s.Config()
	schedule := tier.Schedule{SliceBytes: int64(cfg.SliceBytes), IntervalMs: cfg.UploadIntervalMs}
	schedule.LagBytes, schedule.LagMs = r.Config.RemoteCopyLag()
	backlog := tier.Backlog{SizeBytes: sizeBytes, AgeMs: time.Since(w.waitingSince).Milliseconds(), HoldsSegments: unwanted > from}
	return schedule.Due(backlog), nil
}
