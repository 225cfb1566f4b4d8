package segments

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// This file exchanges sealed segments of a log in service. The caller holds the owner's lock and the one for Replace.

// fetchedSuffix follows the names of a segment that is being copied from another replica. A start removes such files,
// unless they belong to a Swap.
const fetchedSuffix = ".fetched" + segment.DeletedSuffix

// CreateFetched creates a segment for up to about sizeBytes of records that the log lacks. Insert puts it into the list.
func (l *List) CreateFetched(base, sizeBytes int64) (*segment.Segment, error) {
	o := l.options()
	o.Suffix = fetchedSuffix
	o.IndexBytes = indexBytesFor(sizeBytes, &o)
	return segment.Create(base, o)
}

// PrepareSwap comes before a Swap is stored.
func (l *List) PrepareSwap() error {
	if err := l.finishReplace(); err != nil { // it has yet to remove files whose names may be used again
		return err
	}
	return l.SyncNames()
}

// Insert durably adds fresh, which is sealed and fsynced. No other segment has its offsets.
func (l *List) Insert(fresh *segment.Segment) error {
	if err := fresh.Rename(""); err != nil {
		return err
	}
	if err := l.SyncNames(); err != nil {
		return err
	}
	v := append(slices.Clone(l.View()), fresh)
	slices.SortFunc(v, func(a, b *segment.Segment) int { return cmp.Compare(a.BaseOffset(), b.BaseOffset()) })
	l.publish(v)
	return nil
}

// SealedBetween returns the sealed segments that begin in [from, end).
func (v View) SealedBetween(from, end int64) View {
	isOutside := func(s *segment.Segment) bool { return s.BaseOffset() < from || s.BaseOffset() >= end }
	return slices.DeleteFunc(slices.Clone(v[:len(v)-1]), isOutside)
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

// TakeOut durably removes sealed segments. It first calls lose with the gap of each. The files go at once, because
// their names are needed for the copy.
func (l *List) TakeOut(gone View, lose func(Gap)) error {
	v := l.View()
	var kept View
	for i, s := range v {
		if !slices.Contains(gone, s) {
			kept = append(kept, s)
			continue
		}
		g := Gap{Start: s.BaseOffset(), End: v[i+1].BaseOffset()}
		aborts := s.AbortedSum(g.End)
		g.MayHaveAborts = aborts.Count > 0 || aborts.End < g.End
		if g.MayHaveAborts && len(kept) > 0 {
			kept[len(kept)-1].NoteLostMarker(kept[0].BaseOffset())
		}
		lose(g)
		l.forget(s)
		delete(l.listedEnds, s.BaseOffset())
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

// DamagedGap returns the gap of segment i, if that is damaged.
func (v View) DamagedGap(i int, logEnd int64) Gap {
	return Gap{Start: v[i].BaseOffset(), End: v.EndOf(i, logEnd), Kind: ranges.Damaged}
}
