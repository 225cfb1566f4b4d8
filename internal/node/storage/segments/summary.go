package segments

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Stored returns what ranges.Resolve needs of a summary, or nil without one.
func (s *Summary) Stored() *ranges.Stored {
	if s == nil {
		return nil
	}
	return &ranges.Stored{Start: s.LogStart, SegmentsFrom: s.LocalStart, Gaps: s.Gaps, MayBeStale: s.IsOlderFormat}
}

// Contradicts reports whether s would mislead a start, once the log that now describes has gone on. That log has lost
// its end, or a crash has interrupted an edit.
func (s *Summary) Contradicts(now *Summary) bool {
	active := now.Segments[len(now.Segments)-1]
	willGrow := func(e SegmentSummary) bool { return e.CleanedBytes != 0 && e.Base >= active.Base }
	startsHigher := s.LogStart > now.LogStart || s.LocalStart > now.LocalStart
	return startsHigher || s.Swap.End != 0 || slices.ContainsFunc(s.Segments, willGrow)
}

// AllowCleaning lets the segments of old get another size. A start would otherwise take them for older copies.
func (s *Summary) AllowCleaning(old View) {
	for _, seg := range old {
		if i, found := s.search(seg.BaseOffset()); found {
			s.Segments[i].CleanedBytes = 0
		}
	}
}

// find returns the index of the entry for a segment, if that still describes it. Only the newest segment can have
// grown. Any other change of size is the work of a compaction or a truncation, or damage.
func (s *Summary) find(seg *segment.Segment) (int, bool) {
	if s == nil {
		return 0, false
	}
	i, found := s.search(seg.BaseOffset())
	if !found {
		return 0, false
	}
	listed := s.Segments[i].SizeBytes
	return i, seg.Size() == listed || seg.Size() > listed && i == len(s.Segments)-1
}

// DoubtAborted has the transaction indexes of a log that was just opened checked before their first use. s may be nil.
func (l *List) DoubtAborted(s *Summary, logEnd int64) {
	v := l.View()
	for i, seg := range v {
		var sum segment.AbortedSum
		if at, ok := s.find(seg); ok {
			sum = s.Segments[at].Aborted
		}
		seg.DoubtAborted(sum, v.EndOf(i, logEnd))
	}
}

// Describe returns the entry for a segment whose offsets end at or below end. It reads nothing. The caller holds the
// lock for Replace, and for the active segment the owner's lock too.
func (l *List) Describe(seg *segment.Segment, end int64) SegmentSummary {
	e := SegmentSummary{Base: seg.BaseOffset(), SizeBytes: seg.Size(), CleanedBytes: seg.CleanedBytes(), Damaged: seg.Damaged(), Aborted: seg.AbortedSum(end)}
	known, ok := seg.KnownEnd()
	if !ok {
		known = max(l.listedEnds[e.Base], e.Base+min(e.SizeBytes, 1))
	}
	e.End = min(known, end)
	return e
}

// cleanedBytesOf returns the size that the segment with this base offset must have, or 0.
func (s *Summary) cleanedBytesOf(base int64) int64 {
	i, found := s.search(base)
	switch {
	case found:
		return s.Segments[i].CleanedBytes
	case i > 0 && s.Segments[i-1].CleanedBytes > 0 && base < s.Segments[i-1].End:
		return segment.MergedAway
	}
	return 0
}

func (s *Summary) search(base int64) (int, bool) {
	return slices.BinarySearchFunc(s.Segments, base, func(e SegmentSummary, base int64) int { return cmp.Compare(e.Base, base) })
}
