package log

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// TruncateTo removes all records at and above offset. A follower calls it when its log
// differs from the leader's. If offset is at or above the log end, no record is removed.
// Otherwise the log then ends with its last whole batch below offset, as it would after a
// restart. The leader sends the rest again.
//
// If the data directory is still online after an error, space or descriptors were short. Then
// either nothing has changed, or the log has its new end and the files are not there yet.
// Appends finish that work first, and fail while it fails. Until then a crash may bring the
// records back.
//
// If only the bucket has offset, the log begins again at its start, empty. The start must not rise, because the slices
// below it would be deleted. The local records go first, in a truncation of their own, so that a power cut leaves no
// hole between the new segment and an old one.
func (l *Log) TruncateTo(offset int64) error {
	if offset < 0 {
		return kerrors.New(kerrors.InvalidRequest, "truncate %s to offset %d", l.tp, offset)
	}
	if local := l.LocalStartOffset(); offset < local && l.LogStartOffset() < local && local < l.end.Load() {
		if err := l.TruncateTo(local); err != nil {
			return err
		}
	}
	return l.cut(func() error {
		if offset >= l.end.Load() {
			return l.epochs.truncate(l.end.Load())
		}
		offset = l.ranges.Load().BelowDamage(offset)
		if start := l.LogStartOffset(); start < l.LocalStartOffset() && offset < l.LocalStartOffset() {
			return l.beginAnew(unfinishedCut{end: min(start, offset)})
		}
		if l.segs.View()[0].BaseOffset() > offset {
			return l.beginAnew(unfinishedCut{end: offset})
		}
		end, err := l.segs.EndBelow(offset)
		if err == nil {
			err = l.lowerTiered(end)
		}
		if err == nil {
			l.beginCut(unfinishedCut{end: end})
		}
		return err
	})
}

// TruncateFullyAndStartAt removes all records. The next one gets the given offset. Errors are
// as for TruncateTo.
//
// On some file systems a new segment needs free space. If there is none, the old records go
// first, and the log may stay empty at a lower offset. But a log that has reached offset stays
// there, also after a crash, and finishes like a truncation. Its replica may be in sync, and as a
// leader with a lower end it would give out committed offsets again.
func (l *Log) TruncateFullyAndStartAt(offset int64) error { return l.restartAt(offset, offset) }

// restartAt is like TruncateFullyAndStartAt, with a log start that may lie below offset.
func (l *Log) restartAt(offset, start int64) error {
	restart := func(c unfinishedCut) error { return l.cut(func() error { return l.beginAnew(c) }) }
	whole := unfinishedCut{end: offset, tieredOffsets: offset - start}
	err := restart(whole)
	base := l.segs.Active().BaseOffset()
	if !vfs.IsFull(err) || base >= offset || l.SizeBytes() == 0 {
		return err
	}
	if l.end.Load() == offset {
		whole.needsRoom = true
		whole.forgets = true
		return l.cut(func() error {
			if err := l.permitRestart(whole); err != nil {
				return err
			}
			l.beginRestart(whole)
			return nil
		})
	}
	if l.end.Load() < offset {
		if err = restart(unfinishedCut{end: base, tieredOffsets: max(0, base-start), needsRoom: true}); err == nil || vfs.IsFull(err) {
			err = restart(whole)
		}
	}
	return err
}

// skipTo moves the log end up to base, where a new segment begins. A follower needs it if
// compaction has left a gap that is wider than a segment. Recovery takes such a hole for a
// loss unless the recovery point has passed it, so it is handled like a truncation.
func (l *Log) skipTo(base int64) error {
	return l.cut(func() error {
		if err := l.roll(base); err != nil {
			return err
		}
		l.end.Store(base)
		l.beginCut(unfinishedCut{end: base})
		return nil
	})
}

// unfinishedCut is a truncation that the offsets in memory show already.
type unfinishedCut struct {
	end int64
	// all is set if the records below end go too.
	all bool
	// needsRoom is set if the files must go at once, without file.delete.delay.ms.
	needsRoom bool
	// With all, the log start lies tieredOffsets below end, and producers are those at end.
	tieredOffsets int64
	producers     []producerstate.Entry
	// forgets is set if the log has no tiered part afterwards.
	forgets bool
}

// cut truncates the log and makes the result durable.
//
// A power cut must not bring the removed records back once new ones have taken their
// offsets. So cut takes four steps, and nothing is appended before the last one is done:
//
//  1. begin decides, with mu held, and calls beginCut. That lowers the offsets, so that readers
//     stop there before the bytes go.
//  2. The later segments are renamed to .deleted, the segment that holds the offset is cut,
//     and the producers are read again.
//  3. fsync covers the partition directory and the cut segment. Without that, a power cut
//     could undo the renames. An old segment that happens to begin where the new records
//     end would then continue them, and the log would mix records of two leaders. If both
//     have the same epoch, nothing would detect it. Then the summary and the epoch file are written.
//  4. The checkpoint is written with the lower recovery point. Recovery trusts everything
//     below the recovery point. With the old one it would also trust new records that
//     were never fsynced. The checkpoint also drops the removed records from the journal.
//     Logs that are truncated at the same time share one.
//
// cutMu is held throughout, so no other truncation comes in between. mu is free
// during steps 3 and 4, because they wait for the disk.
//
// Replicas fill up together, so a full disk is common here. Steps 2 to 4 can be repeated, so a
// shortage only delays them. After any other error, memory and disk may disagree. Then the data
// directory goes offline, and the next start finds out what is there.
func (l *Log) cut(begin func() error) error {
	if err := l.usable(); err != nil {
		return err
	}
	l.cutMu.Lock()
	defer l.cutMu.Unlock()
	err := l.cutFiles(nil) // what a shortage has left of an earlier one
	if err == nil && begin != nil {
		err = l.cutFiles(begin)
	}
	switch {
	case err == nil:
		return l.home.lowerRecoveryPoint(l)
	case vfs.IsShortage(err):
		l.retryCut()
	case !l.gone.Load():
		l.home.offline(err)
	}
	return l.storage(err, "truncate the log")
}

// appendable is like usable, and also finishes a truncation, or the checkpoint of a start, that a shortage has delayed.
func (l *Log) appendable() error {
	if !l.awaitsCheckpoint() {
		return l.usable()
	}
	return l.cut(nil)
}

// awaitsCheckpoint reports whether the next start might take the row on disk for one about new records.
func (l *Log) awaitsCheckpoint() bool { return l.pointAhead.Load() || l.home.staleRows.Load() }

// retryCutMs is how long an unfinished truncation waits for its next try.
const retryCutMs = 500

// retryCut makes sure that a truncation is finished even if nobody appends. The caller holds
// l.cutMu.
func (l *Log) retryCut() {
	if !l.pointAhead.Load() {
		return
	}
	l.soon(finishingCut, retryCutMs, func() error {
		_ = l.appendable() // another shortage leads here again, and other errors are logged
		return nil
	})
}

// cutFiles takes the first three steps of cut. Without begin, it starts at the second.
func (l *Log) cutFiles(begin func() error) error {
	if begin == nil && !l.pointAhead.Load() {
		return nil
	}
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	var upTo mark
	busy := false
	err := l.changeFiles(func() error {
		if begin != nil {
			if err := begin(); err != nil {
				return err
			}
		}
		if busy = l.cutting != nil; !busy {
			return nil
		}
		err := l.cutSegments(l.cutting)
		upTo = l.mark()
		return err
	})
	if err != nil || !busy {
		return err
	}
	if err := l.fsync(); err != nil {
		return vfs.Final(err)
	}
	l.raiseDurable(upTo)
	l.synced.Store(upTo.end)
	return l.changeFiles(func() error {
		if l.cutting.forgets { // only now, because a start without the file would take the first old segment for the log start
			if err := l.forgetTiered(); err != nil {
				return err
			}
		}
		if err := l.permit(l.summary(true)); err != nil {
			return err
		}
		l.cutting = nil
		return l.epochs.catchUp()
	})
}

// changeFiles calls change with l.files and l.mu held, unless the log is gone. Its directory
// may belong to a new log by then.
func (l *Log) changeFiles(change func() error) error {
	l.files.Lock()
	defer l.files.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone.Load() {
		return nil
	}
	return change()
}

// beginCut lets the log end at c.end in memory. The caller holds l.files and l.mu.
func (l *Log) beginCut(c unfinishedCut) {
	l.noteCut(c)
	if !c.all { // the marker of any transaction may go; cutSegments finds out which are open
		l.producers.partial = true
		l.updateUnstable()
	}
	l.end.Store(c.end)
	l.apply(ranges.Truncate(c.end))
	l.hw.Store(min(l.hw.Load(), c.end))
	l.synced.Store(min(l.synced.Load(), c.end))
	l.durable.Store(min(l.durable.Load(), c.end))
	l.cleaned.Store(min(l.cleaned.Load(), c.end))
	l.durableBytes.Store(l.appendedBytes.Load()) // the tail is cut off, or is fsynced next
	l.epochs.drop(c.end)
	l.cutting = &c
	l.pointAhead.Store(true)
	l.home.noteChanged(l.tp)
}

// beginAnew is like beginRestart, and gives up what the log knows of the bucket. A shortage changes nothing.
func (l *Log) beginAnew(c unfinishedCut) error {
	if err := l.pinTiered(c.end); err != nil {
		return err
	}
	if err := l.permitRestart(c); err != nil {
		return err
	}
	if !l.segs.View().Has(c.end) {
		gone, err := l.segs.RestartAt(c.end)
		l.discard(gone, l.cfg.Load().FileDeleteDelayMs)
		if err != nil {
			return l.revokeRestart(err)
		}
	}
	c.forgets = true
	l.beginRestart(c)
	return nil
}

// permitRestart stores the log start of a restart, so that the segments below it may go in any order.
func (l *Log) permitRestart(c unfinishedCut) error {
	return l.revokeRestart(l.permit(l.summary(true, ranges.DeleteBelow(c.end-c.tieredOffsets))))
}

// revokeRestart returns err. After a shortage the log goes on as it was, so a stored start must not hide its next
// records. If that cannot be taken back now, appends wait as for a truncation.
func (l *Log) revokeRestart(err error) error {
	if vfs.IsShortage(err) && l.permit(l.summary(true)) != nil {
		l.beginCut(unfinishedCut{end: l.end.Load()})
	}
	return err
}

// beginRestart is like beginCut, and empties the log.
func (l *Log) beginRestart(c unfinishedCut) {
	c.all = true
	l.beginCut(c)
	l.hw.Store(c.end)
	l.apply(ranges.Restart(c.end-c.tieredOffsets, c.end))
	l.durable.Store(c.end)
	l.epochs.drop(0)
}

// restartSegments replaces all segments by an empty one at offset. If that needs space, the old records go first.
func (l *Log) restartSegments(offset int64) ([]*segment.Segment, error) {
	gone, err := l.segs.RestartAt(offset)
	if !vfs.IsFull(err) || l.segs.View().Has(offset) {
		return gone, err
	}
	if err := l.makeRoomForSegment(offset); err != nil {
		return nil, err
	}
	return l.segs.RestartAt(offset)
}

// makeRoomForSegment deletes all records before the segment at offset exists. If they reach that offset, nothing else
// on the disk may say so, and after a crash the log would give out their offsets again. So a placeholder stays.
func (l *Log) makeRoomForSegment(offset int64) error {
	if !l.segs.EndsAt(offset) {
		gone, err := l.segs.RestartAt(l.segs.Active().BaseOffset())
		l.discard(gone, none)
		return err
	}
	// The placeholder has no markers. A replay across it would leave the transactions of an older snapshot open for ever.
	l.producers.atRoll = nil
	if _, err := l.producers.RemoveSnapshotsBelow(offset); err != nil {
		return err
	}
	l.segs.NamesChanged()
	gone, err := l.segs.KeepOnlyActive()
	l.discard(gone, none)
	if err != nil {
		return err
	}
	return l.segs.Active().ShrinkToPlaceholder()
}

// cutSegments is the second step of cut. The caller holds l.files and l.mu.
func (l *Log) cutSegments(c *unfinishedCut) (err error) {
	var gone []*segment.Segment
	if c.all {
		gone, err = l.restartSegments(c.end)
	} else {
		_, gone, err = l.segs.TruncateTo(c.end)
	}
	if c.needsRoom {
		l.discard(gone, none)
	} else {
		l.discard(gone, l.cfg.Load().FileDeleteDelayMs)
	}
	if err != nil {
		return err
	}
	if c.all {
		l.producers.strayOf, l.producers.atRoll = none, nil
		err = l.producers.TruncateFullyAndStartAt(c.end)
		l.producers.AddMissing(c.producers)
		l.producers.partial = false // an empty log has nothing to read them from
	} else {
		err = l.reloadProducers(l.LocalStartOffset(), c.end)
	}
	l.setHighWatermarkLocked(l.hw.Load())
	return err
}

// errCutting is the error of work that has to wait for an unfinished truncation.
var errCutting = errors.New("a truncation waits for space or descriptors")

// discard removes the producer snapshots of segments that left the log, and their files after
// delayMs. With none it removes them now. The caller holds l.mu.
func (l *Log) discard(segs []*segment.Segment, delayMs int64) {
	for _, s := range segs {
		if err := l.producers.RemoveSnapshot(s.BaseOffset()); err != nil {
			l.home.logger.Warn("a producer snapshot was not removed", "partition", l.tp.String(), "error", err)
		}
		if delayMs != none || s.Remove() != nil {
			l.home.later(max(delayMs, 0), func() error { return l.home.removeSegment(s) })
		}
	}
}
