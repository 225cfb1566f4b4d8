package segments

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Start is what the owner knows about a log before it is opened.
type Start struct {
	// Offset is where the log starts. If the log has no segments, or ends below Offset, Open
	// makes an empty one that starts there.
	Offset int64
	// Clean is set if the last process closed the log properly. Then Open scans nothing,
	// unless it finds that the newest segment is damaged.
	Clean bool
	// New is set if the owner has just created the directory, so that Open need not look into it.
	New bool
	// Names are the files in the directory, sorted, if the owner has listed them already.
	Names []string
	// Summary tells which files are obsolete. Open finishes its Swap. May be nil.
	Summary *Summary
	// RecoveryPoint is the offset below which everything was fsynced.
	RecoveryPoint int64
	// HolesFrom tells two kinds of holes between segments apart. At or above this offset, a
	// hole means that records were lost, and the log ends there. Below it, compaction may
	// have removed whole segments. It is 0 for the metadata log, which is never compacted.
	HolesFrom int64
	// Visit is called with the header of each batch that recovery reads. May be nil if there
	// are no Tails.
	Visit func(record.Batch)
	// Tails are durable copies of batches that the files may lack, in any order.
	Tails []segment.Tail
	// OnLoss is called before whole batches are set aside. May be nil.
	OnLoss func() error
	// RemoveReplaced removes the files of a segment that the cleaner has replaced. If it is nil, Segment.Remove does.
	RemoveReplaced func(*segment.Segment) error
}

// isLoss reports whether a hole that begins at offset means that records are missing.
func (s *Start) isLoss(offset int64) bool {
	return offset >= s.HolesFrom || s.journaled()[offset]
}

// hasFirstTail reports whether the sorted tails begin with the first batch that the log ever had.
func (s *Start) hasFirstTail() bool { return len(s.Tails) > 0 && s.Tails[0].IsFirst() }

// Opened is the result of Open.
type Opened struct {
	// End is the offset after the last record.
	End          int64
	ScannedBytes int64
	// First is the base offset of the first segment, or the end of the placeholder with which that begins.
	First int64
	// Lost is set if the log ended below Start.Offset, so that its segments were removed.
	Lost bool
	// RestoredBytes came from Start.Tails. Gap is set if the log ends before one of them.
	RestoredBytes int64
	Gap           bool
	// Aside is what the log could not keep.
	Aside Aside
	// Names are the files that were in the directory before the recovery. It is not nil.
	Names []string
}

// Open opens the segments in a partition directory, which exists but may be empty. It
// finishes or undoes what a crash interrupted, and recovers the log unless it was closed
// cleanly. options returns the options for each segment that is opened or created.
//
// Call Settle before anyone reads the log: it makes durable what recovery kept.
func Open(options func() segment.Options, from Start) (*List, Opened, error) {
	o := options()
	l := &List{options: options, fs: o.Cache.FS(), dir: o.Directory, logger: o.Logger, remove: from.RemoveReplaced}
	if l.remove == nil {
		l.remove = (*segment.Segment).Remove
	}
	names, err := l.names(&from)
	if err != nil {
		return nil, Opened{}, err
	}
	v, err := l.load(names)
	if err == nil {
		v, err = l.takeOutObsolete(v, from.Summary)
	}
	if err != nil {
		return nil, Opened{}, err
	}
	slices.SortFunc(from.Tails, func(a, b segment.Tail) int {
		return cmp.Or(cmp.Compare(a.BaseOffset, b.BaseOffset), cmp.Compare(a.Position, b.Position))
	})
	if len(v) == 0 && from.hasFirstTail() { // a power cut has taken the name of the first segment
		if err := l.create(0); err != nil {
			return nil, Opened{}, err
		}
		v = l.View()
	}
	if len(v) == 0 && from.Offset > 0 {
		if err := l.syncStartOffset(); err != nil {
			return nil, Opened{}, err
		}
	}
	if len(v) == 0 {
		if err := l.setTailsAside(from.Offset, &from); err != nil {
			return nil, Opened{}, err
		}
		return l, Opened{First: from.Offset, End: from.Offset, Gap: len(from.Tails) > 0, Aside: l.aside, Names: names}, l.create(from.Offset)
	}
	l.publish(v)
	deleted, err := l.watchPlaceholder(&from, names)
	if err != nil {
		l.Close()
		return nil, Opened{}, err
	}
	opened, err := l.findEnd(from)
	if err == nil {
		from.Tails = slices.DeleteFunc(from.Tails, deleted.covers)
		err = l.restore(&opened, from)
	}
	if err == nil && opened.Gap {
		err = l.setTailsAside(max(opened.End, from.Offset), &from)
	}
	opened.Aside, opened.Names = l.aside, names
	switch {
	case err != nil:
	case opened.End < from.Offset:
		err = l.startAnew(&opened, from.Offset)
	case opened.End < from.RecoveryPoint && !from.Clean:
		l.logger.Error("the log ends before its recovery point: a truncation was interrupted, or data that was on disk is gone",
			"directory", l.dir.Path(), "endOffset", opened.End, "recoveryPoint", from.RecoveryPoint)
	}
	if err != nil {
		l.Close()
		return nil, Opened{}, err
	}
	opened.First = max(l.View()[0].BaseOffset(), deleted.end)
	return l, opened, nil
}

// names removes what a crash left behind, and returns the other names in the directory, sorted.
func (l *List) names(from *Start) (names []string, err error) {
	if from.New {
		return []string{}, nil
	}
	if names = from.Names; names == nil {
		if names, err = l.fs.List(l.dir.Path()); err != nil {
			return nil, err
		}
	}
	if names, err = l.finishFetchedSwap(names, from.Summary); err != nil {
		return nil, err
	}
	names, err = l.sweep(names, from.Summary)
	return append([]string{}, names...), err
}

// load opens the segments. It reads none.
func (l *List) load(names []string) (View, error) {
	var v View
	logs := map[int64]bool{}
	for _, name := range names {
		base, suffix, ok := segment.ParseName(name)
		if !ok || suffix != segment.LogSuffix {
			continue
		}
		info, err := l.fs.Stat(l.Path(name))
		if err != nil {
			return nil, err
		}
		logs[base] = true
		seg := segment.Open(base, info.Size(), true, l.options())
		seg.NoteFiles(names)
		seg.NoteSpace(info)
		v = append(v, seg)
	}
	for _, name := range names {
		base, suffix, ok := segment.ParseName(name)
		if ok && segment.IsFile(suffix) && !logs[base] {
			l.logger.Warn("removing an index without a log file", "file", l.Path(name))
			l.orphanBases = append(l.orphanBases, base)
			if err := l.fs.Remove(l.Path(name)); err != nil {
				return nil, err
			}
		}
	}
	return v, nil
}

// create makes a log of one empty segment. The directory has no segment files.
func (l *List) create(base int64) error {
	o := l.options()
	o.NoFiles = true
	seg, err := segment.Create(base, o)
	if err != nil {
		return err
	}
	l.firstNames.Store(base == 0)
	l.newNames = base != 0
	l.publish(View{seg})
	return nil
}

// mayHaveComeBack reports whether a segment may be one that a truncation has removed. A clean stop leaves none above the
// recovery point that its summary lacks. Without a summary, the log may have been put here by hand, with holes from compaction.
func (s *Start) mayHaveComeBack(seg *segment.Segment) bool {
	if s.Summary == nil || s.RecoveryPoint <= 0 || seg.BaseOffset() <= s.RecoveryPoint {
		return false
	}
	_, listed := s.Summary.search(seg.BaseOffset())
	return !listed
}

// findEnd sets the end of the log, by recovery if that is necessary.
func (l *List) findEnd(from Start) (Opened, error) {
	active := l.Active()
	if !from.Clean || from.mayHaveComeBack(active) {
		return l.recover(from)
	}
	active.Unseal()
	end, err := active.NextOffset()
	if err == nil || !errors.Is(err, segment.ErrCorrupt) {
		return Opened{End: end}, err
	}
	l.logger.Error("the newest segment of a cleanly closed log is corrupt; recovering it", "directory", l.dir.Path(), "error", err)
	from.RecoveryPoint = active.BaseOffset()
	return l.recover(from)
}

// recover finds the end of a log that was not closed cleanly. It keeps every batch up to
// the first damage. Whole batches that follow are set aside (aside.go).
//
// The recovery point divides the log. Everything below it was fsynced before the
// checkpoint was written, so recover keeps the segments below it without reading them.
// Above it anything may be missing, because the disk writes pages in any order: after a
// power cut a batch can be whole although the one before it is not. So recover reads the
// segments from the recovery point on and stops at the first of these:
//
//   - a batch that is cut short, fails its CRC, or has an offset out of order
//     (segment.Recover)
//   - a hole between two segments, at or above Start.HolesFrom. A power cut during a roll
//     leaves one: the new segment is on disk, the end of the old one is not. Below
//     HolesFrom a hole is no loss, because compaction may have removed whole segments.
//     No writer leaves a hole above the recovery point: a segment begins where the last one
//     ends, even if its first batch has a higher offset.
//
// After a crash, cutting there loses no record that was fsynced. Segments are fsynced in
// order, so if a record after the damage had been durable, everything before it would be
// too. Only a disk that spoils what it has stored can make us cut more. Keeping the whole
// batches after the damage in the log would be wrong: it would have a gap that consumers skip
// without notice.
//
// Settle makes the result durable before anything is served (KAFKA-10101). Otherwise a second
// crash could take away records that consumers have already read.
func (l *List) recover(from Start) (Opened, error) {
	v, point := l.View(), from.RecoveryPoint
	first := v.Floor(point)
	out := Opened{End: point}
	for i := first; i < len(v); i++ {
		seg := v[i]
		if i > first && seg.BaseOffset() != out.End && from.isLoss(out.End) {
			l.logger.Warn("a hole in the unflushed part of the log; the log ends there",
				"directory", l.dir.Path(), "endOffset", out.End, "nextSegment", seg.BaseOffset())
			return out, l.endBefore(i, nil, &from)
		}
		r, err := seg.Recover(point, from.Visit, func(rest segment.Rest) error { return l.endBefore(i+1, &rest, &from) })
		if err != nil {
			return out, fmt.Errorf("recover segment %d in %s: %w", seg.BaseOffset(), l.dir.Path(), err)
		}
		out.End = r.NextOffset
		out.ScannedBytes += r.ScannedBytes
		if r.TruncatedBytes > 0 {
			l.logger.Warn("cut the log behind its last whole batch", "directory", l.dir.Path(), "segment", seg.BaseOffset(),
				"endOffset", out.End, "recoveryPoint", point, "cutBytes", r.TruncatedBytes, "reason", r.Reason)
			l.unsettled = append(l.unsettled, unsettled{seg, r.Unproven})
			return out, nil
		}
		if i+1 < len(v) {
			if err := seg.Seal(); err != nil {
				return out, err
			}
		}
		if out.End != point || i+1 < len(v) { // below the point, a truncation may lack its fsync
			l.unsettled = append(l.unsettled, unsettled{seg, r.Unproven})
		}
	}
	if out.End == point {
		l.newNames = true // nothing to settle; the next Sync fsyncs the names
		l.inherited = l.Active()
	} else {
		l.unsettledNames = true
	}
	return out, nil
}

// restore appends what recovery did not find of from.Tails. A tail is copied only when all
// older segments are durable, so what is missing belongs to the segment that is active now.
func (l *List) restore(out *Opened, from Start) error {
	active := l.Active()
	size := active.Size()
	for _, t := range from.Tails {
		if t.BaseOffset < active.BaseOffset() {
			continue
		}
		err := active.Restore(t, func(b record.Batch) {
			out.End = b.NextOffset()
			from.Visit(b)
		})
		if out.Gap = errors.Is(err, segment.ErrCorrupt); out.Gap {
			l.logger.Error("the log ends before its records in the journal: a truncation was interrupted, or data that was on disk is gone",
				"directory", l.dir.Path(), "endOffset", out.End, "error", err)
			break
		}
		if err != nil {
			return fmt.Errorf("restore acknowledged records from the journal (keep journal.0 and journal.1, and if the disk is full, free other space): %w", err)
		}
	}
	if out.RestoredBytes = active.Size() - size; out.RestoredBytes > 0 {
		l.unsettled = append(l.unsettled, unsettled{active, size})
		l.unsettledNames = true // see firstNames
		l.inherited = nil
	}
	return nil
}

// cut ends the log before segment i, and durably deletes that one and all later ones.
func (l *List) cut(i int) error {
	v := l.View()
	l.publish(v[:i])
	l.Active().Unseal()
	l.unsettledNames = true
	if err := removeAll(v[i:]); err != nil || i == len(v) {
		return err
	}
	return l.SyncNames()
}

// startAnew handles a log that ends before its start offset, because segments were lost.
// Nothing in it may be read any more, so startAnew replaces it with an empty log.
func (l *List) startAnew(opened *Opened, offset int64) error {
	if err := l.syncStartOffset(); err != nil {
		return err
	}
	l.logger.Warn("the log ends before its start offset; deleting its segments",
		"directory", l.dir.Path(), "endOffset", opened.End, "logStartOffset", offset)
	l.unsettled = nil
	opened.End, opened.Lost = offset, true
	gone, err := l.RestartAt(offset)
	return errors.Join(err, removeAll(gone))
}

// syncStartOffset comes before a log begins anew at Start.Offset. The owner may have that offset from a file in this
// directory, whose name is not durable if the last process was killed.
func (l *List) syncStartOffset() error { return l.fs.SyncDir(l.dir.Path()) }

func removeAll(segs []*segment.Segment) error {
	for _, s := range slices.Backward(segs) { // see TruncateTo
		if err := s.Remove(); err != nil {
			return err
		}
	}
	return nil
}

// unsettled is a segment that may not be on disk as a whole. from is the position of the
// first byte in doubt.
type unsettled struct {
	seg  *segment.Segment
	from int64
}

// Settle makes durable what recovery kept, file names included. Otherwise a second crash
// could remove records that only the page cache had, after consumers have read them.
func (l *List) Settle() error {
	for _, u := range l.unsettled {
		if err := u.seg.Settle(u.from); err != nil {
			return err
		}
	}
	l.unsettled = nil
	if !l.unsettledNames {
		return nil
	}
	l.unsettledNames = false
	return l.fs.SyncDir(l.dir.Path())
}

// Unsettled reports whether recovery kept records that Settle has to make durable.
func (l *List) Unsettled() bool { return len(l.unsettled) > 0 }
