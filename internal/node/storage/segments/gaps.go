package segments

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Gap is a range of offsets whose records a log had, and has lost through damage. View.Read passes over missing records,
// as it does after a compaction. A gap ends when the files are put back, or the records are copied again (fill.go).
type Gap struct {
	Start, End int64
	// Corrupt is set if the segment of these offsets is there, and has a damaged batch or is outdated.
	Corrupt bool
	// Outdated goes with Corrupt. A file is not the one that the last compaction has left.
	Outdated bool
	// MayHaveAborts is set unless the missing records are known to have had no abort marker.
	MayHaveAborts bool
	// Unlisted is set if no summary says that this directory had the records. A tiered log may have them in its bucket.
	Unlisted bool
	// Doubted goes with Unlisted. Retention or a compaction may have removed the records, and only other replicas can tell.
	Doubted bool
	// LeftToBucket goes with Doubted. The summary says that the local start had risen above the gap.
	LeftToBucket bool
}

// GapRemedy ends the messages about missing and damaged records.
const GapRemedy = "the broker copies them from another replica by itself; if none has them, " +
	"stop the broker and put the files back, or give them up with \"tidemark cluster accept-loss\""

// Expected is what the owner knows about a log that it has just opened.
type Expected struct {
	// Summary may be nil.
	Summary *Summary
	// Start is the offset from which on the segments should have the records. End is the log end.
	Start, End int64
	// ReadFrom is the offset from which on reads go to the segments. In a tiered log it may lie below Start.
	ReadFrom int64
	// RecoveryPoint is where a batch ended when the last checkpoint was written.
	RecoveryPoint int64
	// Head has the flags for the gap before the first segment, if there is one.
	Head Gap
	// DoubtsHoles makes each hole between two segments a doubted gap, unless the summary vouches for it.
	DoubtsHoles bool
}

// FindGaps compares the segments with what is expected, and has their first reads verified. It reads only segments
// that differ from the summary, or that it calls damaged, and with DoubtsHoles the end of each. Records that are missing
// at the end of the log make no gap: the recovery point shows those.
func (l *List) FindGaps(want Expected) error {
	v, s := l.View(), want.Summary
	var gaps []Gap
	if first := v[0].BaseOffset(); want.Start < first {
		gaps = append(gaps, Gap{Start: want.Start, End: first, MayHaveAborts: true, Unlisted: want.Head.Unlisted, Doubted: want.Head.Doubted})
	}
	l.noteSummary(s)
	holesFrom := min(want.Start, want.ReadFrom)
	for i, seg := range v {
		end := v.EndOf(i, want.End)
		seg.VerifyReads(end)
		if seg.Outdated() {
			gaps = append(gaps, Gap{Start: v.mergedInto(i).BaseOffset(), End: end, Corrupt: true, Outdated: true})
			continue
		}
		gap, err := gapOf(s, seg, end, i == len(v)-1)
		if err == nil && gap.Start >= gap.End && i < len(v)-1 {
			gap, err = l.gapAtOrphan(seg, end, holesFrom)
			if err == nil && gap.Start >= gap.End && !s.vouchesBelow(end) && want.DoubtsHoles && end > holesFrom {
				gap, err = holeAfter(seg, end)
				gap.LeftToBucket = gap.Doubted && s != nil
			}
		}
		if err != nil {
			return err
		}
		if gap.End = min(gap.End, want.End); gap.Start < gap.End {
			gaps = append(gaps, gap)
		}
	}
	// The CRC does not cover the base offset, and no later batch shows that the last one has moved.
	active := l.Active()
	if skipped := active.LastBatch().SkippedOffsets; skipped > 0 && want.End-skipped == want.RecoveryPoint {
		active.VerifyReads(want.RecoveryPoint)
		gaps = append(gaps, Gap{Start: active.BaseOffset(), End: want.End, Corrupt: true})
	}
	l.setGaps(gaps)
	return nil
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
	l.summary.crc = crcOf(s.Encode())
	l.summary.hasCRC = true
	l.summary.ends = map[int64]int64{}
	l.summary.noteCleaned(s)
	for _, seg := range l.View() {
		if seg != l.Active() {
			seg.SetCleanedBytes(s.cleanedBytesOf(seg.BaseOffset()))
		}
		if at, ok := s.find(seg); ok {
			l.summary.ends[seg.BaseOffset()] = s.Segments[at].End
		}
	}
}

// gapOf returns what is missing or damaged from the base offset of seg to end. The result is empty if nothing is.
func gapOf(s *Summary, seg *segment.Segment, end int64, active bool) (Gap, error) {
	if s == nil {
		return Gap{}, nil
	}
	whole := Gap{Start: seg.BaseOffset(), End: end, Corrupt: true}
	at, listed := s.find(seg)
	if listed && s.Segments[at].Damaged {
		if err := seg.Verify(); err != nil {
			return whole, unlessCorrupt(err)
		}
	}
	unchanged := listed && at+1 < len(s.Segments) && s.Segments[at+1].Base == end && !slices.ContainsFunc(s.Gaps, whole.overlaps)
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
// segment also while a compaction has removed the summary, or a crash has kept it from being written.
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
		return Gap{Start: seg.BaseOffset(), End: end, Corrupt: true}, unlessCorrupt(err)
	}
	if next > end {
		return overlap(seg, next), nil
	}
	return Gap{Start: next, End: end, MayHaveAborts: true, Unlisted: true, Doubted: true}, nil
}

// overlap is the gap of a segment that reaches up to next, beyond the beginning of a later one. Nothing says which of
// them is from before a compaction or a truncation.
func overlap(seg *segment.Segment, next int64) Gap {
	return Gap{Start: seg.BaseOffset(), End: next, Corrupt: true, Outdated: true, Unlisted: true}
}

func unlessCorrupt(err error) error {
	if errors.Is(err, segment.ErrCorrupt) {
		return nil
	}
	return err
}

func (g Gap) overlaps(other Gap) bool { return max(g.Start, other.Start) < min(g.End, other.End) }

// vouchesBelow reports whether the summary, which may be nil, would know of a loss right before an offset. It knows
// nothing of the records that it leaves to the bucket.
func (s *Summary) vouchesBelow(offset int64) bool {
	return s != nil && (offset > s.LocalStart || s.LogStart >= s.LocalStart)
}

// lostPart returns hole if the summary has records in it, and otherwise an empty Gap. Apache Kafka's compaction
// leaves holes between segments that are no loss.
func (s *Summary) lostPart(hole Gap) Gap {
	lost := false
	for i, e := range s.Segments {
		if hole.overlaps(Gap{Start: e.Base, End: e.End}) {
			lost = true
			proven := i+1 < len(s.Segments) && e.Aborted.End >= s.Segments[i+1].Base
			hole.MayHaveAborts = hole.MayHaveAborts || e.Aborted.Count > 0 || !proven
		}
	}
	for _, g := range s.gapsWithHead() {
		if hole.overlaps(g) {
			lost = true
			hole.MayHaveAborts = hole.MayHaveAborts || g.MayHaveAborts
		}
	}
	if !lost {
		return Gap{}
	}
	return hole
}

// gapsWithHead adds the gap before the first segment, which the file shows only by its LocalStart. A fill may have put
// a segment into the beginning of that gap since.
func (s *Summary) gapsWithHead() []Gap {
	if len(s.Segments) == 0 {
		return s.Gaps
	}
	head := Gap{Start: s.LocalStart, End: s.Segments[0].Base, MayHaveAborts: true}
	return append([]Gap{head}, s.Gaps...)
}

// Gaps returns what FindGaps has found, lowest first, without what has left the log since. It needs no lock.
func (l *List) Gaps() []Gap {
	if gaps := l.gaps.Load(); gaps != nil {
		return *gaps
	}
	return nil
}

func (l *List) setGaps(gaps []Gap) {
	if len(gaps) == 0 {
		l.gaps.Store(nil)
		return
	}
	l.gaps.Store(&gaps)
}

// dropGaps forgets the gaps for which gone returns true. The caller holds the owner's lock.
func (l *List) dropGaps(gone func(Gap) bool) {
	l.setGaps(slices.DeleteFunc(slices.Clone(l.Gaps()), gone))
}

// refuseWithMissingSegments stops a compaction. It would drop tombstones and markers that the missing records need,
// and merge segments across the gap, so that their files could not be put back. And it would keep the deleted keys of
// an outdated segment.
func (l *List) refuseWithMissingSegments() error {
	for _, g := range l.Gaps() {
		if !g.Corrupt || g.Outdated {
			return fmt.Errorf("offsets %d to %d are missing or outdated in %s; %s", g.Start, g.End-1, l.dir.Path(), GapRemedy)
		}
	}
	return nil
}
