package segments

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// This file changes the gaps of a log that is in service. The caller holds the owner's lock and the one for WriteSummary.

// fetchedSuffix follows the names of a segment that is being copied from another replica. Every start removes such files.
const fetchedSuffix = ".fetched" + segment.DeletedSuffix

// CreateFetched creates a segment for up to about sizeBytes of records that the log lacks. Insert puts it into the list.
func (l *List) CreateFetched(base, sizeBytes int64) (*segment.Segment, error) {
	o := l.options()
	o.Suffix = fetchedSuffix
	o.IndexBytes = indexBytesFor(sizeBytes, &o)
	return segment.Create(base, o)
}

// Insert puts fresh, which is sealed and fsynced, in the place of the segments that begin in [from, end). Those are
// damaged or empty, and not active. The gaps stay until CloseGaps.
//
// A crash leaves the old segments, the new one, or a gap. After a shortage, the old segments may be gone.
func (l *List) Insert(fresh *segment.Segment, from, end int64) error {
	if err := l.TakeOutBetween(from, end); err != nil {
		return err
	}
	if err := fresh.Rename(""); err != nil {
		return err
	}
	if err := l.SyncNames(); err != nil {
		return err
	}
	v := append(slices.Clone(l.View()), fresh)
	slices.SortFunc(v, func(a, b *segment.Segment) int { return cmp.Compare(a.BaseOffset(), b.BaseOffset()) })
	l.publish(v)
	l.summary.released = 0
	return nil
}

// TakeOutBetween durably removes the sealed segments that begin in [from, end), which leaves a gap.
func (l *List) TakeOutBetween(from, end int64) error {
	if err := l.finishReplace(); err != nil { // it has yet to remove files whose names may be used again
		return err
	}
	if err := l.dropSummaryIfCleanedFrom(from); err != nil {
		return err
	}
	return l.takeOut(func(s *segment.Segment) bool { return from <= s.BaseOffset() && s.BaseOffset() < end })
}

// TakeOutVanished turns the segments into gaps whose .log somebody has removed, and reports whether there were any.
func (l *List) TakeOutVanished() (bool, error) {
	vanished := l.Vanished()
	return len(vanished) > 0, l.takeOut(func(s *segment.Segment) bool { return slices.Contains(vanished, s) })
}

// Vanished returns the sealed segments whose .log is gone. It returns none if the directory is gone too, as that of a
// disk that has failed. It needs no lock, but may then name a segment that is just being renamed.
func (l *List) Vanished() (vanished []*segment.Segment) {
	if _, err := l.fs.Stat(l.dir.Path()); err != nil {
		return nil
	}
	v := l.View()
	for _, s := range v[:len(v)-1] {
		if _, err := l.fs.Stat(s.LogPath()); errors.Is(err, fs.ErrNotExist) {
			vanished = append(vanished, s)
		}
	}
	return vanished
}

// CheckActive returns an error if the .log of the active segment is gone. Appends do not notice that while it is open.
// Without the owner's lock, the error may be about a segment that has just been truncated away.
func (l *List) CheckActive() error {
	if _, err := l.fs.Stat(l.Active().LogPath()); errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// takeOut durably removes sealed segments, and makes their offsets a gap. The gap comes first, so that no reader passes
// over them. The files go at once, because their names are needed for the copy.
func (l *List) takeOut(goes func(*segment.Segment) bool) error {
	v := l.View()
	var kept, gone View
	for i, s := range v {
		if i == len(v)-1 || !goes(s) {
			kept = append(kept, s)
			continue
		}
		g := Gap{Start: s.BaseOffset(), End: v[i+1].BaseOffset()}
		aborts := s.AbortedSum(g.End)
		g.MayHaveAborts = aborts.Count > 0 || aborts.End < g.End
		if g.MayHaveAborts && len(kept) > 0 {
			kept[len(kept)-1].NoteLostMarker(kept[0].BaseOffset())
		}
		l.addGap(g)
		l.forget(s)
		delete(l.summary.ends, s.BaseOffset())
		gone = append(gone, s)
	}
	if len(gone) == 0 {
		return nil
	}
	l.publish(kept)
	for _, s := range gone {
		if err := s.Remove(); err != nil {
			return err
		}
	}
	return l.SyncNames()
}

// NoteDamaged makes the offsets of a segment a gap, unless they are in one, and reports whether that is news.
func (l *List) NoteDamaged(seg *segment.Segment, logEnd int64) bool {
	v := l.View()
	i := slices.Index(v, seg)
	if i < 0 {
		return false
	}
	g := Gap{Start: seg.BaseOffset(), End: v.EndOf(i, logEnd), Corrupt: true}
	if slices.ContainsFunc(l.Gaps(), func(old Gap) bool { return old.Corrupt && old.Start <= g.Start && g.End <= old.End }) {
		return false
	}
	l.addGap(g)
	return true
}

// addGap joins g with the gaps that it overlaps, and with missing offsets that it touches.
func (l *List) addGap(g Gap) {
	var gaps []Gap
	for _, old := range l.Gaps() {
		touches := !g.Corrupt && !old.Corrupt && (old.End == g.Start || g.End == old.Start)
		if !touches && (!old.overlaps(g) || g.Corrupt && !old.Corrupt) {
			gaps = append(gaps, old)
			continue
		}
		g.Start, g.End = min(g.Start, old.Start), max(g.End, old.End)
		g.MayHaveAborts = g.MayHaveAborts || old.MayHaveAborts
		g.Outdated = g.Corrupt && (g.Outdated || old.Outdated)
		g.Unlisted = g.Unlisted || old.Unlisted && !old.Corrupt // its epochs stay unknown
	}
	gaps = append(gaps, g)
	slices.SortFunc(gaps, func(a, b Gap) int { return cmp.Compare(a.Start, b.Start) })
	l.setGaps(gaps)
}

// CloseGaps notes that the log lacks nothing in [from, end). A damaged segment counts only as a whole.
func (l *List) CloseGaps(from, end int64) {
	var left []Gap
	for _, g := range l.Gaps() {
		if g.Corrupt && (g.Start < from || end < g.End) {
			left = append(left, g)
			continue
		}
		before, after := g, g
		before.End = min(g.End, from)
		after.Start = max(g.Start, end)
		for _, part := range []Gap{before, after} {
			if part.Start < part.End {
				left = append(left, part)
			}
		}
	}
	l.setGaps(left)
}
