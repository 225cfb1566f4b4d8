package log

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// This file has what a log does about records that are missing or damaged before its end. It keeps its start, reports
// a loss at every start of the broker, and serves the rest. A follower copies the records again (FirstMissing).

// damageRemedy ends the messages about missing and damaged records.
const damageRemedy = "a follower copies them again after a restart of its broker; if this is the only replica, " +
	"stop the broker and put the files back, or run \"tidemark cluster accept-loss\""

// starts says where a log that is being opened begins.
type starts struct {
	start, local int64
	// segmentsFrom is the offset from which on segments should have the records.
	segmentsFrom int64
	// tiered is what the log knows of the bucket, or nil.
	tiered *tier.Local
}

// startsOf decides where a log begins whose first segment has the base offset first. t and summary may be nil.
//
// The checkpoint with the log start is written after retention has removed segments. So after a crash the first
// segment may lie above it, and the log start has to follow. But if a segment is only missing, a log start that rose
// would have the other replicas and the bucket delete their records. The summary tells the two cases apart.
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

// FirstMissing reports whether records before the log end are missing or damaged. Such a replica is not complete.
// After TruncateTo(offset) it has no gap any more. The offset may lie below the log start.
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
			return kerrors.New(kerrors.KafkaStorageError, "offsets %d to %d of %s are missing or damaged; %s", g.Start, g.End-1, l.tp, damageRemedy)
		}
	}
	return nil
}

// reportGaps is the last step of open. It counts the replica as incomplete if it has a gap.
func (l *Log) reportGaps() error {
	for _, g := range l.segs.Gaps() {
		if !l.lacks(g) {
			continue
		}
		what := "records are missing in a log, because a segment is gone or cut short; "
		if g.Corrupt {
			what = "a segment of a log has damaged records; "
		}
		if g.Outdated {
			what = "a segment of a log is not the file that the last compaction has left, or the summary of the segments is an older copy; "
		}
		l.home.logger.Error(what+damageRemedy, "partition", l.tp.String(), "directory", l.dir.Path(), "firstOffset", g.Start, "lastOffset", g.End-1)
		if err := l.home.markLoss(l.tp); err != nil {
			return err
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

// noteCorrupt takes the error of a read that has found damage. The summary remembers the segment, so that the next
// start counts this replica as incomplete.
func (l *Log) noteCorrupt(err error) error {
	if slices.ContainsFunc(l.segs.View(), (*segment.Segment).Damaged) {
		l.summarizeSoon()
	}
	return fmt.Errorf("%w; the records cannot be read here: %s", err, damageRemedy)
}
