package segments

import (
	"errors"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Gap is a range of offsets that a log cannot serve. View.Read passes over absent records, as after a compaction.
type Gap = ranges.Gap

// Expected is what the owner knows about a log that it has just opened.
type Expected struct {
	// Summary may be nil.
	Summary *Summary
	// Start is an offset below which holes do not matter. End is the log end.
	Start, End int64
	// RecoveryPoint is where a batch ended when the last checkpoint was written.
	RecoveryPoint int64
	// DoubtsHoles makes each hole between two segments an Unknown gap, unless the summary vouches for it.
	DoubtsHoles bool
}

// FindGaps compares the segments with what is expected, and has their first reads verified. It reads only segments
// that differ from the summary, or that it calls damaged, and with DoubtsHoles the end of each. Records that are missing
// at the end of the log make no gap: the recovery point shows those.
func (l *List) FindGaps(want Expected) ([]Gap, error) {
	v, s := l.View(), want.Summary
	var gaps []Gap
	l.noteSummary(s)
	for i, seg := range v {
		end := v.EndOf(i, want.End)
		seg.VerifyReads(end)
		if seg.Outdated() {
			gaps = append(gaps, Gap{Start: v.mergedInto(i).BaseOffset(), End: end, Kind: ranges.Outdated})
			continue
		}
		gap, err := gapOf(s, seg, end, i == len(v)-1)
		if err == nil && gap.IsEmpty() && i < len(v)-1 {
			gap, err = l.gapAtOrphan(seg, end, want.Start)
			if err == nil && gap.IsEmpty() && !s.vouchesBelow(end) && want.DoubtsHoles && end > want.Start {
				gap, err = holeAfter(seg, end)
			}
		}
		if err != nil {
			return nil, err
		}
		if gap.End = min(gap.End, want.End); gap.Start < gap.End {
			gaps = append(gaps, gap)
		}
	}
	// The CRC does not cover the base offset, and no later batch shows that the last one has moved.
	active := l.Active()
	if skipped := active.LastBatch().SkippedOffsets; skipped > 0 && want.End-skipped == want.RecoveryPoint {
		active.VerifyReads(want.RecoveryPoint)
		gaps = append(gaps, Gap{Start: active.BaseOffset(), End: want.End, Kind: ranges.Damaged})
	}
	return gaps, nil
}

// mergedInto returns the segment to which the cleaner has given the offsets of segment i. A truncation at the base offset
// of a later one would leave two segments that overlap.
func (v View) mergedInto(i int) *segment.Segment {
	for i > 0 && v[i].CleanedBytes() == segment.MergedAway {
		i--
	}
	return v[i]
}

// noteSummary keeps what the next summary takes over from the one that the start has found.
func (l *List) noteSummary(s *Summary) {
	if s == nil {
		return
	}
	l.listedEnds = map[int64]int64{}
	for _, seg := range l.View() {
		if seg != l.Active() {
			seg.SetCleanedBytes(s.cleanedBytesOf(seg.BaseOffset()))
		}
		if at, ok := s.find(seg); ok {
			l.listedEnds[seg.BaseOffset()] = s.Segments[at].End
		}
	}
}

// gapOf returns what is missing or damaged from the base offset of seg to end. The result is empty if nothing is.
func gapOf(s *Summary, seg *segment.Segment, end int64, active bool) (Gap, error) {
	if s == nil {
		return Gap{}, nil
	}
	whole := Gap{Start: seg.BaseOffset(), End: end, Kind: ranges.Damaged}
	at, listed := s.find(seg)
	if listed && s.Segments[at].Damaged {
		if err := seg.Verify(); err != nil {
			return whole, unlessCorrupt(err)
		}
	}
	unchanged := listed && at+1 < len(s.Segments) && s.Segments[at+1].Base == end && !slices.ContainsFunc(s.Gaps, whole.Overlaps)
	if active || unchanged {
		return Gap{}, nil
	}
	next, err := seg.NextOffset()
	if err != nil {
		return whole, unlessCorrupt(err)
	}
	if next > end {
		return overlap(seg, next), nil
	}
	return s.lostPart(Gap{Start: next, End: end}), nil
}

// gapAtOrphan returns the hole between seg and end, if an index without its segment has lain there. That shows a lost
// segment also without a summary.
func (l *List) gapAtOrphan(seg *segment.Segment, end, start int64) (Gap, error) {
	var last int64
	for _, base := range l.orphanBases {
		if base > seg.BaseOffset() && base >= start && base < end {
			last = max(last, base)
		}
	}
	if last == 0 {
		return Gap{}, nil
	}
	next, err := seg.NextOffset()
	if err != nil || next > last { // a compaction has merged that segment into seg
		return Gap{}, unlessCorrupt(err)
	}
	return Gap{Start: next, End: end, MayHaveAborts: true}, nil
}

// holeAfter returns the offsets between the last batch of seg and end.
func holeAfter(seg *segment.Segment, end int64) (Gap, error) {
	next, err := seg.NextOffset()
	if err == nil && next < end {
		err = seg.Verify() // damage to the last offset of a batch looks the same, and no batch would fit that hole
	}
	if err != nil {
		return Gap{Start: seg.BaseOffset(), End: end, Kind: ranges.Damaged}, unlessCorrupt(err)
	}
	if next > end {
		return overlap(seg, next), nil
	}
	return Gap{Start: next, End: end, MayHaveAborts: true, Unlisted: true, Kind: ranges.Unknown}, nil
}

// overlap is the gap of a segment that reaches up to next, beyond the beginning of a later one. Nothing says which of
// them is from before a compaction or a truncation.
func overlap(seg *segment.Segment, next int64) Gap {
	return Gap{Start: seg.BaseOffset(), End: next, Kind: ranges.Outdated, Unlisted: true}
}

func unlessCorrupt(err error) error {
	if errors.Is(err, segment.ErrCorrupt) {
		return nil
	}
	return err
}

// vouchesBelow reports whether the summary, which may be nil, would know of a loss right before an offset. It knows
// nothing of later rolls.
func (s *Summary) vouchesBelow(offset int64) bool {
	return s != nil && len(s.Segments) > 0 && offset <= s.Segments[len(s.Segments)-1].Base
}

// lostPart returns hole if the summary has records in it, and otherwise an empty Gap. Apache Kafka's compaction
// leaves holes between segments that are no loss.
func (s *Summary) lostPart(hole Gap) Gap {
	lost := false
	for i, e := range s.Segments {
		if hole.Overlaps(Gap{Start: e.Base, End: e.End}) {
			lost = true
			proven := i+1 < len(s.Segments) && e.Aborted.End >= s.Segments[i+1].Base
			hole.MayHaveAborts = hole.MayHaveAborts || e.Aborted.Count > 0 || !proven
		}
	}
	doubted := false
	for _, g := range s.gapsWithHead() {
		if hole.Overlaps(g) && !g.HasSegment() {
			lost = lost || g.Kind == ranges.Missing
			doubted = doubted || g.Kind == ranges.Unknown
			hole.MayHaveAborts = hole.MayHaveAborts || g.MayHaveAborts
			hole.Unlisted = hole.Unlisted || g.Unlisted
		}
	}
	switch {
	case lost:
		return hole
	case doubted:
		hole.Kind = ranges.Unknown
		return hole
	}
	return Gap{}
}

// gapsWithHead adds the gap before the first segment, which the older format shows only by its LocalStart. A fill may
// have put a segment into the beginning of that gap since.
func (s *Summary) gapsWithHead() []Gap {
	if !s.IsOlderFormat || len(s.Segments) == 0 {
		return s.Gaps
	}
	head := Gap{Start: s.LocalStart, End: s.Segments[0].Base, MayHaveAborts: true}
	return append([]Gap{head}, s.Gaps...)
}
