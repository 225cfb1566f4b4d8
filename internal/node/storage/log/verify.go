package log

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// This file lets the owner of a log look for damage. The owner reads the segments itself, so an error of such a read
// takes no data directory offline.

// SegmentAt returns the last segment that begins at or below offset, or else the first, and where the next one begins.
func SegmentAt(l *Log, offset int64) (seg *segment.Segment, end int64) {
	v := l.segs.View()
	i := v.Floor(offset)
	return v[i], v.EndOf(i, l.LogEndOffset())
}

// MendDamage takes the segment.ErrCorrupt of a check. Reads refuse the damaged batches, and the segment becomes a gap.
func MendDamage(l *Log, seg *segment.Segment, found error) {
	if seg.RefuseDamage() {
		_ = l.storage(found, "verify the log") // it logs the error
	}
}

// NewScrubJob begins background work on the log's disk that need not keep up with any appends.
func NewScrubJob(l *Log) *scheduler.Job { return l.home.disk.NewJob(func() int64 { return 0 }) }
