package segments

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/storage/segment"
)

// Segments that leave the list are returned to the owner. Their files have the suffix
// .deleted by then, so that their names are free and a start removes them. Readers that
// hold a range can go on reading. The owner calls Remove on each when it likes.

// TruncateTo removes all records at and above offset, which must not be below the first
// segment's base offset. If offset lies within a batch, the whole batch goes. end is where
// the log ends then. The caller has lowered the log end to offset already, so that readers
// stop there before the bytes go. It holds the owner's lock, and no Sync may run.
//
// The removal is durable after the next Sync. Do not append before that: a power cut
// could bring back an old segment that happens to begin where the new records end.
//
// After an error, memory and files may disagree. Only the next start of the broker can
// find out what is there.
func (l *List) TruncateTo(offset int64) (end int64, gone []*segment.Segment, err error) {
	v := l.View()
	keep := v.Floor(offset) + 1
	l.generation++
	l.newNames = true
	l.publish(slices.Clone(v[:keep]))
	// The newest goes first. If we are killed in between, the segments that are left have
	// no hole.
	gone = v[keep:]
	for _, s := range slices.Backward(gone) {
		if err := l.retire(s); err != nil {
			return offset, gone, err
		}
	}
	l.forget(v[keep-1]) // it is the active segment now
	end, err = v[keep-1].TruncateTo(offset)
	return end, gone, err
}

// RestartAt replaces all segments by an empty one at offset. As for TruncateTo, readers
// must not ask for the old records any more, the next Sync makes the change durable, and
// after an error only the next start of the broker can find out what is there.
func (l *List) RestartAt(offset int64) (gone []*segment.Segment, err error) {
	gone = l.View()
	l.generation++
	l.newNames = true
	for _, s := range gone {
		if s.BaseOffset() == offset { // the new segment gets files of the same names
			if err := l.retire(s); err != nil {
				return nil, err
			}
		}
	}
	fresh, err := segment.Create(offset, l.options())
	if err != nil {
		return nil, err
	}
	l.publish(View{fresh})
	// The oldest goes first. If we are killed in between and the new segment begins after
	// the old ones, recovery finds a hole before it and keeps what is left of them.
	for _, s := range gone {
		if err := l.retire(s); err != nil {
			return gone, err
		}
	}
	return gone, nil
}

// DropOldest removes the n oldest segments. The active one must not be among them. The
// caller holds the owner's lock.
func (l *List) DropOldest(n int) (gone []*segment.Segment, err error) {
	v := l.View()
	l.publish(slices.Clone(v[n:]))
	for _, s := range v[:n] {
		if err := l.retire(s); err != nil {
			return v[:n], err
		}
	}
	return v[:n], nil
}

// retire renames the files of a segment that leaves the list to .deleted.
func (l *List) retire(s *segment.Segment) error {
	l.forget(s)
	return s.MarkDeleted()
}

// forget takes a segment out of the work of the next Sync.
func (l *List) forget(s *segment.Segment) {
	l.unsynced = slices.DeleteFunc(l.unsynced, func(u *segment.Segment) bool { return u == s })
}
