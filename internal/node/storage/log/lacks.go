package log

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// This file says exactly which offsets a log lacks before its end. accept.go gives them up.

// Lacks returns the ranges that the log cannot serve, in their order. It reads each segment that is known to be damaged.
func (l *Log) Lacks() ([]lossreport.Range, error) {
	if err := l.usable(); err != nil {
		return nil, err
	}
	spoilt, err := l.spoiltSegments()
	if err != nil {
		return nil, err
	}
	var all []lossreport.Range
	for _, s := range spoilt {
		all = append(all, s.lacks...)
	}
	for _, g := range l.ranges.Load().Lacked() {
		r := l.missingRange(g)
		if !g.HasSegment() && !isCovered(r, all) {
			all = append(all, r)
		}
	}
	slices.SortFunc(all, func(a, b lossreport.Range) int { return cmp.Compare(a.From, b.From) })
	return all, nil
}

// LacksBelow returns the offset from which on the log can serve every record, or 0. While the log AwaitsPeers, it reads
// the damaged segments to be exact. After that it counts them as a whole.
func (l *Log) LacksBelow() (end int64, err error) {
	if !l.AwaitsPeers() {
		for _, g := range l.Missing() {
			end = max(end, g.End)
		}
		return end, nil
	}
	lacks, err := l.Lacks()
	for _, r := range lacks {
		end = max(end, r.End)
	}
	return end, err
}

func isCovered(r lossreport.Range, by []lossreport.Range) bool {
	return slices.ContainsFunc(by, func(wide lossreport.Range) bool { return wide.Covers(r) })
}

func (l *Log) missingRange(g ranges.Gap) lossreport.Range {
	start, v := l.LogStartOffset(), l.segs.View()
	r := lossreport.Range{From: max(g.Start, start), End: g.End, Kind: lossreport.Missing}
	if g.End <= v[0].BaseOffset() && (l.DoubtsTiered() || start < l.LocalStartOffset()) {
		r.Kind = lossreport.MaybeTiered
	}
	r.MayHaveAbort = g.MayHaveAborts && v[v.Floor(g.Start-1)].HasLostMarker()
	return r
}

// spoiltSegment is a segment that is damaged or outdated. Its offsets end at end.
type spoiltSegment struct {
	*segment.Segment
	end   int64
	lacks []lossreport.Range
}

func (l *Log) spoiltSegments() (all []spoiltSegment, err error) {
	l.mu.Lock()
	v, logEnd := l.segs.View(), l.end.Load()
	l.mu.Unlock()
	for i, seg := range v {
		s := spoiltSegment{Segment: seg, end: v.EndOf(i, logEnd)}
		whole := ranges.Gap{Start: seg.BaseOffset(), End: s.end}
		foundAtStart := slices.ContainsFunc(l.ranges.Load().Gaps, func(g ranges.Gap) bool { return g.Kind == ranges.Damaged && g.Start == whole.Start })
		switch {
		case !l.ranges.Load().Needs(whole.End) || i > 0 && repeatsOffsets(seg, v[i-1]):
		case seg.Outdated():
			s.lacks = []lossreport.Range{{From: whole.Start, End: whole.End, Kind: lossreport.Outdated}}
		case foundAtStart || seg.Damaged() && isCorrupt(seg.Verify()): // a truncation may have removed the damage
			if s.lacks, err = damagedRanges(seg, s.end); err != nil {
				return nil, err
			}
		}
		if len(s.lacks) > 0 {
			all = append(all, s)
		}
	}
	return all, nil
}

// repeatsOffsets reports whether the cleaner has merged seg into the segment before it. Such a file lacks nothing.
func repeatsOffsets(seg, before *segment.Segment) bool {
	if seg.CleanedBytes() != segment.MergedAway {
		return false
	}
	next, err := before.NextOffset()
	return err == nil && next > seg.BaseOffset()
}

func damagedRanges(seg *segment.Segment, end int64) (all []lossreport.Range, err error) {
	lastAborted, indexErr := seg.LastAborted()
	transactional := indexErr != nil || lastAborted >= 0
	holes, err := seg.Salvage(end, func(b record.Batch) error {
		transactional = transactional || b.IsTransactional()
		return nil
	})
	for _, h := range holes {
		all = append(all, lossreport.Range{From: h.Start, End: h.End, Kind: lossreport.Damaged, MayHaveAbort: transactional})
	}
	return all, err
}

// MayHold reports whether the log may have a record in r. lacks is the result of Lacks.
func (l *Log) MayHold(r lossreport.Range, lacks []lossreport.Range) bool {
	if r.From == r.End || isCovered(r, lacks) {
		return false
	}
	if inBucket := max(r.From, l.LogStartOffset()) < min(r.End, l.LocalStartOffset()); inBucket {
		return true
	}
	found, err := l.HasRecords(r.From, r.End)
	return found || err != nil
}
