package segments

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Segments that leave the list are returned to the owner, also with an error. Their files have
// the suffix .deleted by then, so that their names are free and a start removes them. Readers
// that hold a range can go on reading. The owner calls Remove on each when it likes.

// EndBelow returns where the log ends if all records at and above offset are removed.
func (l *List) EndBelow(offset int64) (int64, error) {
	v := l.View()
	return v[v.Floor(offset)].EndBelow(offset)
}

// TruncateTo removes all records at and above offset, which must not be below the first
// segment's base offset. If offset lies within a batch, the whole batch goes. end is where
// the log ends then. The caller has lowered the log end to offset already, so that readers
// stop there before the bytes go. It holds the owner's lock, and no Sync may run.
//
// The newest segment goes first, and each is durably gone before the next one is touched.
// Recovery does not look for holes below the recovery point, so a power cut must leave none.
// The last step is durable after the next Sync. Do not append before that.
//
// After a shortage (vfs.IsShortage), a part of the work may be done. Call it again before the
// list is changed in any other way. After another error, memory and files may disagree, and
// only the next start of the broker can find out what is there.
func (l *List) TruncateTo(offset int64) (end int64, gone []*segment.Segment, err error) {
	if err := l.removeReplaced(); err != nil {
		return offset, nil, err
	}
	l.generation++
	l.newNames = true
	for {
		if l.cutUnsynced {
			if err := l.SyncNames(); err != nil {
				return offset, gone, err
			}
			l.cutUnsynced = false
		}
		v := l.View()
		last := v[len(v)-1]
		if len(v) == 1 || last.BaseOffset() <= offset {
			l.forget(last) // it is the active segment now
			end, err = last.TruncateTo(offset)
			return end, gone, err
		}
		l.publish(slices.Clone(v[:len(v)-1]))
		gone, l.cutUnsynced = append(gone, last), true
		if err := l.retire(last); err != nil {
			return offset, gone, err
		}
	}
}

// RestartAt replaces all segments by an empty one at offset. As for TruncateTo, readers
// must not ask for the old records any more, the next Sync makes the change durable, and a
// shortage calls for another try.
//
// If a segment begins at offset, that one is emptied, which needs no space. Otherwise a
// shortage means that nothing has changed.
func (l *List) RestartAt(offset int64) (gone []*segment.Segment, err error) {
	if l.View().Has(offset) {
		if _, gone, err = l.TruncateTo(offset); err != nil {
			return gone, err
		}
		older, err := l.DropOldest(len(l.View()) - 1)
		return append(gone, older...), err
	}
	if err := l.removeReplaced(); err != nil {
		return nil, err
	}
	fresh, err := segment.Create(offset, l.options())
	if err != nil {
		return nil, err
	}
	keepsEnd := l.EndsAt(offset)
	gone = l.View()
	l.generation++
	l.newNames = true
	l.publish(View{fresh})
	if keepsEnd {
		return gone, l.retireInOrder(gone)
	}
	if offset < gone[0].BaseOffset() { // as in a truncation, so that a crash leaves no gap
		gone = slices.Clone(gone)
		slices.Reverse(gone)
		return gone, l.retireInOrder(gone)
	}
	// The oldest goes first. If we are killed in between and the new segment begins after
	// the old ones, recovery finds a hole before it and keeps what is left of them.
	return gone, l.retire(gone...)
}

// EndsAt reports whether the active segment has batches, and the last one ends at offset.
func (l *List) EndsAt(offset int64) bool {
	end, err := l.Active().NextOffset()
	return err == nil && end == offset && l.Active().Size() > 0
}

// KeepOnlyActive durably removes all other segments, in such a way that no power cut lowers the end of the log.
func (l *List) KeepOnlyActive() (gone []*segment.Segment, err error) {
	v := l.View()
	gone = v[:len(v)-1]
	l.publish(View{l.Active()})
	if err := l.retireInOrder(gone); err != nil || !l.NamesUnsynced() {
		return gone, err
	}
	return gone, l.SyncNames()
}

// retireInOrder is retire for a log that must keep its end, or must get no gap. A power cut may undo changes of names
// in any order. If it left a hole, or took the newest segment, recovery would end the log earlier. So the directory is
// fsynced before each step, if there are descriptors for it.
func (l *List) retireInOrder(segs []*segment.Segment) error {
	for _, s := range segs {
		if err := l.SyncNames(); err != nil && !vfs.IsShortage(err) {
			return err
		}
		l.newNames = true
		if err := l.retire(s); err != nil {
			return err
		}
	}
	return nil
}

// DropOldest removes the n oldest segments. The active one must not be among them. The
// caller holds the owner's lock.
func (l *List) DropOldest(n int) (gone []*segment.Segment, err error) {
	v := l.View()
	l.publish(slices.Clone(v[n:]))
	l.newNames = l.newNames || n > 0
	return v[:n], l.retire(v[:n]...)
}

// SyncNames fsyncs the partition directory. It needs no lock.
func (l *List) SyncNames() error { return vfs.Final(l.fs.SyncDir(l.dir.Path())) }

// retire renames the files of segments that leave the list to .deleted. A new name may need
// space. Without any, the files are removed at once.
func (l *List) retire(segs ...*segment.Segment) error {
	for _, s := range segs {
		l.forget(s)
		err := s.MarkDeleted()
		if vfs.IsShortage(err) {
			err = vfs.Final(s.Remove())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// forget takes a segment out of the work of the next Sync.
func (l *List) forget(s *segment.Segment) {
	l.unsynced = slices.DeleteFunc(l.unsynced, func(u *segment.Segment) bool { return u == s })
}
