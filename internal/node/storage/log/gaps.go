package log

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// This file has what a log does about records that are missing or damaged before its end. It keeps its start and its
// end, and serves the rest. Its owner copies the records from other replicas (fill.go).

// Gap is a range of offsets that a log lacks.
type Gap = segments.Gap

const damageRemedy = segments.GapRemedy

// isMended reports whether somebody asks other replicas for what the log lacks.
func (l *Log) isMended() bool { return l.home.m.o.OnGap != nil }

// starts says where a log that is being opened begins.
type starts struct {
	start, local int64
	// segmentsFrom is the offset from which on segments should have the records.
	segmentsFrom int64
	// unlistedEnd is where the segments begin, if no summary explains why that is above start. Otherwise it is 0.
	unlistedEnd int64
	// tiered is what the log knows of the bucket, or nil.
	tiered *tier.Local
}

// startsOf decides where a log begins whose first segment has the base offset first. t and summary may be nil.
//
// The checkpoint with the log start is written after retention has removed segments. So after a crash the first
// segment may lie above it, and the log start has to follow. But if a segment is only missing, a log start that rose
// would have the other replicas and the bucket delete their records. The summary tells the two cases apart. Without
// one, findGaps leaves that to the other replicas.
func startsOf(src *source, t *tier.Local, summary *segments.Summary, first int64) starts {
	s := starts{start: src.logStart, tiered: t}
	switch {
	case summary != nil:
		s.start = max(s.start, min(summary.LogStart, first))
		s.segmentsFrom = summary.LocalStart
		if t == nil && s.start < min(summary.LocalStart, first) { // the file "tiered" is gone
			s.tiered = &tier.Local{}
		}
	case t == nil, !src.clean && t.End() > 0 && t.End() < first:
		s.start = max(s.start, first)
	case t.End() == 0:
		s.segmentsFrom = first
	}
	if t = s.tiered; t == nil {
		s.local, s.segmentsFrom = s.start, max(s.segmentsFrom, s.start)
		return s
	}
	s.start = max(s.start, t.LogStart)
	s.local = max(s.start, t.RestartedAt, first)
	s.segmentsFrom = max(s.segmentsFrom, s.start, t.RestartedAt, t.End())
	if s.start < s.local && 0 < t.End() && t.End() < s.local { // the file is older than the segments, so ask the bucket
		s.tiered = &tier.Local{LogStart: t.LogStart, RestartedAt: t.RestartedAt}
	}
	return s
}

// doubtsFiles reports whether a log without a summary keeps its recorded start, and takes no hole for granted, until
// other replicas have been asked. The copy of a move has no others, and Apache Kafka records less.
func (l *Log) doubtsFiles(src *source) bool {
	return l.isMended() && !l.home.offsetFiles.foreign && !strings.HasSuffix(src.path, futureSuffix)
}

// findGaps is the step of open that decides where the log begins, and what it lacks. t and summary may be nil.
func (l *Log) findGaps(src *source, t *tier.Local, summary *segments.Summary, opened *segments.Opened) (starts, error) {
	want := segments.Expected{Summary: summary, End: opened.End, RecoveryPoint: src.recoveryPoint, DoubtsHoles: l.doubtsFiles(src)}
	at := startsOf(src, t, summary, opened.First)
	v := l.segs.View()
	hasPlaceholder := opened.First > v[0].BaseOffset() // which says that the records before it were deleted
	if summary == nil && l.doubtsFiles(src) && !hasPlaceholder && at.start > startsOf(src, t, nil, 0).start {
		at = startsOf(src, t, &segments.Summary{}, opened.First)
		startIsExact := src.clean && l.home.offsetFiles.startsRecorded && src.recoveryPoint > 0
		want.Head = segments.Gap{Unlisted: true, Doubted: !startIsExact}
		at.unlistedEnd = opened.First
	}
	if summary != nil && at.tiered != nil && summary.LocalStart <= at.tiered.End() && v.Has(summary.LocalStart) {
		at.local = max(at.local, summary.LocalStart) // older segments that have come back need not reach up to here
	}
	want.Start = at.segmentsFrom
	want.ReadFrom = at.local
	if err := l.segs.FindGaps(want); err != nil {
		return at, err
	}
	at.passGapsInBucket(l.segs.Gaps())
	return at, nil
}

// passGapsInBucket raises the local start above the gaps whose records the bucket has.
func (s *starts) passGapsInBucket(gaps []segments.Gap) {
	for _, g := range gaps {
		if s.tiered != nil && g.End <= s.tiered.End() && !g.Corrupt {
			s.local = max(s.local, g.End)
		}
	}
}

// lacks reports whether the log needs the records of a gap, and does not know that the bucket has them.
func (l *Log) lacks(g segments.Gap) bool {
	t := l.tiered.Load()
	inBucket := t != nil && g.End <= min(l.local.Load(), t.End())
	return g.End > l.start.Load() && !inBucket
}

// Missing returns the gaps whose records the log needs, lowest first. They may begin below the log start.
func (l *Log) Missing() []segments.Gap {
	return slices.DeleteFunc(slices.Clone(l.segs.Gaps()), func(g segments.Gap) bool { return !l.lacks(g) })
}

// AwaitsPeers reports whether the log has a gap that another replica may yet fill.
func (l *Log) AwaitsPeers() bool {
	_, missing := l.FirstMissing()
	return missing && l.isMended() && !l.gapsAreLost.Load()
}

// MayHideEpoch reports whether a leader epoch that the log does not know may be in a gap that is yet to be filled. If no
// summary lists the records of a gap, their epochs may be gone too, and come back only segment by segment.
func (l *Log) MayHideEpoch(epoch int32) bool {
	found, end := l.epochs.EndOffsetFor(epoch, l.end.Load())
	if found < 0 || found == epoch || !l.AwaitsPeers() {
		return false
	}
	return slices.ContainsFunc(l.Missing(), func(g segments.Gap) bool { return g.Unlisted && !g.Corrupt && g.Start < end && end <= g.End })
}

// MayHideEpochsFrom reports whether such a gap has all offsets from offset to the log end. The latest epoch that the log
// knows need not be that of its last offset then.
func (l *Log) MayHideEpochsFrom(offset int64) bool {
	end := l.end.Load()
	reachesEnd := func(g segments.Gap) bool { return g.Unlisted && !g.Corrupt && g.Start <= offset && g.End == end }
	return slices.ContainsFunc(l.Missing(), reachesEnd)
}

// awaitsRecordsAfterOldest reports whether such a gap lies between the first two segments.
func (l *Log) awaitsRecordsAfterOldest() bool {
	v := l.segs.View()
	return len(v) > 1 && l.AwaitsPeers() && slices.ContainsFunc(l.Missing(), func(g segments.Gap) bool { return !g.Corrupt && g.End == v[1].BaseOffset() })
}

// FirstMissing reports whether records before the log end are missing or damaged. The offset may lie below the log start.
func (l *Log) FirstMissing() (offset int64, ok bool) {
	gaps := l.segs.Gaps()
	if i := slices.IndexFunc(gaps, l.lacks); i >= 0 {
		return gaps[i].Start, true
	}
	return 0, false
}

// CheckWhole returns an error, with the remedy, if the start or a read has found records missing or damaged.
func (l *Log) CheckWhole() error {
	end := l.end.Load()
	if err := l.refuseGaps(l.start.Load(), end); err != nil {
		return err
	}
	v := l.segs.View()
	for i, seg := range v {
		g := segments.Gap{Start: seg.BaseOffset(), End: v.EndOf(i, end)}
		if seg.Damaged() && l.lacks(g) && isCorrupt(seg.Verify()) { // a truncation may have removed the damage
			return kerrors.New(kerrors.KafkaStorageError, "some of the offsets %d to %d of %s are damaged; %s", g.Start, g.End-1, l.tp, damageRemedy)
		}
	}
	return nil
}

// refuseGaps returns an error if records from offset from to upper are missing. A copy of them would pass for a
// whole one.
func (l *Log) refuseGaps(from, upper int64) error {
	for _, g := range l.segs.Gaps() {
		if l.lacks(g) && from < g.End && g.Start < upper {
			return l.errGap(g)
		}
	}
	return nil
}

func (l *Log) errGap(g segments.Gap) error {
	return kerrors.New(kerrors.KafkaStorageError, "offsets %d to %d of %s are missing or damaged; %s", g.Start, g.End-1, l.tp, damageRemedy)
}

// belowDamage returns where to truncate in place of offset. A damaged segment can only be emptied.
func (l *Log) belowDamage(offset int64) int64 {
	for _, g := range l.segs.Gaps() {
		if g.Corrupt && g.Start < offset && offset < g.End {
			return g.Start
		}
	}
	return offset
}

func (l *Log) logGap(g segments.Gap) {
	logger := l.home.logger.With("partition", l.tp.String(), "directory", l.dir.Path(), "firstOffset", g.Start, "lastOffset", g.End-1)
	switch {
	case g.Doubted:
		logger.Info("nothing here says why a log has no segment for some offsets; the other replicas decide")
	case g.Outdated:
		logger.Error("a segment of a log is not the file that the last compaction has left, or the summary of the segments is an older copy; " + damageRemedy)
	case g.Corrupt:
		logger.Error("a segment of a log has damaged records; " + damageRemedy)
	default:
		logger.Error("records are missing in a log, because a segment is gone or cut short; " + damageRemedy)
	}
}

// reportGaps is the last step of open. A replica with a gap still has its end, so it makes no other replica truncate,
// and the controller need not know. With damage in the active segment, the end itself may be wrong.
func (l *Log) reportGaps() error {
	for _, g := range l.Missing() {
		l.logGap(g)
		if !l.isMended() || g.End > l.segs.Active().BaseOffset() {
			if err := l.home.markLoss(l.tp); err != nil {
				return err
			}
		}
		if g.MayHaveAborts {
			if err := l.hideUndecidedBefore(g); err != nil {
				return err
			}
		}
	}
	return nil
}

// reportOpenTransaction is for a log that has lost its end. No coordinator writes a marker a second time.
func (l *Log) reportOpenTransaction() {
	if first, open := l.producers.FirstUndecidedOffset(); open {
		l.home.logger.Warn("a transaction is open where a log has lost its end, and consumers with read_committed stop there; "+
			"if this is the only replica, stop the broker and put the files back, or end it with \"tidemark txn abort\"",
			"partition", l.tp.String(), "firstOffset", first)
	}
}

// hideUndecidedBefore keeps read_committed consumers from the transactions that are open where a gap begins.
func (l *Log) hideUndecidedBefore(g segments.Gap) error {
	v := l.segs.View()
	open, err := l.replayTxns(g.Start, g.Start, func(producerstate.AbortedTxn) error { return nil })
	if isCorrupt(err) {
		open, err = openTxns{offset: v[0].BaseOffset()}, nil
	}
	if first := open.first(); err == nil && first < g.Start {
		v[v.Floor(g.Start-1)].NoteLostMarker(first)
	}
	return err
}

// noteCorrupt takes the error of a read that has found damage. The summary remembers the segment for the next
// start.
func (l *Log) noteCorrupt(err error) error {
	if slices.ContainsFunc(l.segs.View(), (*segment.Segment).Damaged) {
		l.summarizeSoon()
		l.lookForGapsSoon()
	}
	return fmt.Errorf("%w; the records cannot be read here: %s", err, damageRemedy)
}

// lookForRemovedSegments finds the segments that somebody has removed, and that no call misses: an open file goes on
// working, and nobody reads the old segments of a follower.
func (m *Manager) lookForRemovedSegments() {
	for _, l := range m.All() {
		if l.isMended() && (l.segs.CheckActive() != nil || len(l.segs.Vanished()) > 0) {
			l.lookForGapsSoon()
		}
	}
}

// lookForGapsSoon has the segments that are gone or damaged become gaps. The caller may hold any lock.
func (l *Log) lookForGapsSoon() {
	if !l.isMended() || l.looksForGaps.Swap(true) {
		return
	}
	l.home.later(0, func() error {
		l.looksForGaps.Store(false)
		before := l.Missing()
		err := l.lookForGaps()
		found := slices.DeleteFunc(l.Missing(), func(g segments.Gap) bool { return slices.Contains(before, g) })
		for _, g := range found {
			l.logGap(g)
		}
		if len(found) > 0 {
			l.summarizeSoon()
			l.home.m.o.OnGap(l)
		}
		if l.usable() != nil {
			return nil
		}
		return l.home.storage(err, "look for missing segments of "+l.tp.String())
	})
}

func (l *Log) lookForGaps() error {
	var damaged []*segment.Segment
	for _, seg := range l.segs.View() {
		isKnown := slices.ContainsFunc(l.segs.Gaps(), func(g segments.Gap) bool { return g.Corrupt && g.Start == seg.BaseOffset() })
		if seg.Damaged() && !isKnown && isCorrupt(seg.Verify()) { // a truncation may have removed the damage
			damaged = append(damaged, seg)
		}
	}
	return l.changeFiles(func() error {
		if l.cutting != nil {
			return nil // the next read comes here again
		}
		if err := l.segs.CheckActive(); err != nil { // the end of the log is lost, which is for a start to report
			return err
		}
		wereLost := l.gapsAreLost.Swap(false)
		found, err := l.segs.TakeOutVanished()
		for _, seg := range damaged {
			found = l.segs.NoteDamaged(seg, l.end.Load()) || found
		}
		l.gapsAreLost.Store(wereLost && !found)
		return err
	})
}
