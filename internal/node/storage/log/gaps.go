package log

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file has what a log does about records that are missing or damaged before its end. It keeps its start and its
// end, and serves the rest. Its owner copies the records from other replicas (fill.go).

// Gap is a range of offsets that a log lacks, as its owner sees it.
type Gap struct {
	Start, End int64
	// Corrupt is set if the segment of these offsets is there. It is Outdated, or has a damaged batch.
	Corrupt, Outdated bool
}

const damageRemedy = "the broker copies them from another replica by itself; if none has them, " +
	"stop the broker and put the files back, or give them up with \"tidemark cluster accept-loss\""

// isMended reports whether somebody asks other replicas for what the log lacks.
func (l *Log) isMended() bool { return l.home.m.o.OnGap != nil }

// Missing returns the gaps whose records the log needs, lowest first. They may begin below the log start.
func (l *Log) Missing() (gaps []Gap) {
	for _, g := range l.ranges.Load().Lacked() {
		gaps = append(gaps, Gap{Start: g.Start, End: g.End, Corrupt: g.HasSegment(), Outdated: g.Kind == ranges.Outdated})
	}
	return gaps
}

// AwaitsPeers reports whether the log has a gap that another replica may yet fill.
func (l *Log) AwaitsPeers() bool {
	set := l.ranges.Load()
	return len(set.Lacked()) > 0 && l.isMended() && !set.GivenUp
}

// MayHideEpoch reports whether a leader epoch that the log does not know may be in a gap that is yet to be filled. If no
// summary lists the records of a gap, their epochs may be gone too, and come back only segment by segment.
func (l *Log) MayHideEpoch(epoch int32) bool {
	found, end := l.epochs.EndOffsetFor(epoch, l.end.Load())
	if found < 0 || found == epoch || !l.AwaitsPeers() {
		return false
	}
	return l.ranges.Load().LacksAny(func(g ranges.Gap) bool { return g.Unlisted && !g.HasSegment() && g.Start < end && end <= g.End })
}

// MayHideEpochsFrom reports whether such a gap has all offsets from offset to the log end. The latest epoch that the log
// knows need not be that of its last offset then.
func (l *Log) MayHideEpochsFrom(offset int64) bool {
	end := l.end.Load()
	reachesEnd := func(g ranges.Gap) bool { return g.Unlisted && !g.HasSegment() && g.Start <= offset && g.End == end }
	return l.ranges.Load().LacksAny(reachesEnd)
}

// FirstMissing reports whether records before the log end are missing or damaged. The offset may lie below the log start.
func (l *Log) FirstMissing() (offset int64, ok bool) {
	if gaps := l.ranges.Load().Lacked(); len(gaps) > 0 {
		return gaps[0].Start, true
	}
	return 0, false
}

// CheckWhole returns an error, with the remedy, if the start or a read has found records missing or damaged.
func (l *Log) CheckWhole() error {
	end := l.end.Load()
	if err := l.refuseGaps(l.LogStartOffset(), end); err != nil {
		return err
	}
	v := l.segs.View()
	for i, seg := range v {
		g := ranges.Gap{Start: seg.BaseOffset(), End: v.EndOf(i, end)}
		if seg.Damaged() && l.ranges.Load().Needs(g.End) && isCorrupt(seg.Verify()) { // a truncation may have removed the damage
			return kerrors.New(kerrors.KafkaStorageError, "some of the offsets %d to %d of %s are damaged; %s", g.Start, g.End-1, l.tp, damageRemedy)
		}
	}
	return nil
}

// refuseGaps returns an error if records from offset from to upper are missing. A copy of them would pass for a
// whole one.
func (l *Log) refuseGaps(from, upper int64) error {
	for _, g := range l.ranges.Load().Lacked() {
		if from < g.End && g.Start < upper {
			return errGap(l.tp, g)
		}
	}
	return nil
}

func errGap(tp types.TopicPartition, g ranges.Gap) error {
	return kerrors.New(kerrors.KafkaStorageError, "offsets %d to %d of %s are missing or damaged; %s", g.Start, g.End-1, tp, damageRemedy)
}

func (l *Log) logGap(g ranges.Gap) {
	logger := l.home.logger.With("partition", l.tp.String(), "directory", l.dir.Path(), "firstOffset", g.Start, "lastOffset", g.End-1)
	switch g.Kind {
	case ranges.Unknown:
		logger.Info("nothing here says why a log has no segment for some offsets; the other replicas decide")
	case ranges.Outdated:
		logger.Error("a segment of a log is not the file that the last compaction has left, or the summary of the segments is an older copy; " + damageRemedy)
	case ranges.Damaged:
		logger.Error("a segment of a log has damaged records; " + damageRemedy)
	default:
		logger.Error("records are missing in a log, because a segment is gone or cut short; " + damageRemedy)
	}
}

// reportGaps is a step of open. A replica with a gap still has its end, so it makes no other replica truncate,
// and the controller need not know. With damage in the active segment, the end itself may be wrong.
func (l *Log) reportGaps() error {
	for _, g := range l.ranges.Load().Lacked() {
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
func (l *Log) hideUndecidedBefore(g ranges.Gap) error {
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
	if !l.isMended() {
		return
	}
	l.soon(lookingForGaps, 0, func() error {
		before := l.ranges.Load().Lacked()
		err := l.lookForGaps()
		found := slices.DeleteFunc(l.ranges.Load().Lacked(), func(g ranges.Gap) bool { return slices.Contains(before, g) })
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
		isKnown := slices.ContainsFunc(l.ranges.Load().Gaps, func(g ranges.Gap) bool { return g.HasSegment() && g.Start == seg.BaseOffset() })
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
		before := l.Missing()
		vanished := l.segs.Vanished()
		if len(vanished) > 0 {
			l.apply(ranges.AskAgain) // first, or consumers would skip the new gap
		}
		err := l.takeOut(vanished)
		v := l.segs.View()
		for i, seg := range v {
			if slices.Contains(damaged, seg) {
				l.apply(ranges.Lose(v.DamagedGap(i, l.end.Load())))
			}
		}
		if !slices.Equal(before, l.Missing()) {
			l.apply(ranges.AskAgain)
		}
		return err
	})
}
