package log

import (
	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/storage/segment"
)

// TruncateTo removes all records at and above offset. A follower calls it when its log
// differs from the leader's. If offset is at or above the log end, no record is removed. If
// it lies within a batch, the whole batch goes. The log then ends where that batch began,
// so that the leader can send it again.
//
// If the data directory is still online after an error, the records are gone and only the
// checkpoint was not written, for example because the disk was full. Appends then write it
// first, and fail while that fails. Until then a crash may bring the records back.
// Logs that are truncated at the same time share one.
func (l *Log) TruncateTo(offset int64) error {
	if offset < 0 {
		return kerrors.New(kerrors.InvalidRequest, "truncate %s to offset %d", l.tp, offset)
	}
	return l.cut(func() (bool, error) {
		if offset >= l.end.Load() {
			return false, l.epochs.truncate(l.end.Load())
		}
		if hw := l.hw.Load(); offset < hw {
			l.home.logger.Warn("truncating below the high watermark", "partition", l.tp.String(), "offset", offset, "highWatermark", hw)
		}
		if l.segs.View()[0].BaseOffset() > offset {
			return true, l.restartAt(offset)
		}
		return true, l.truncateTo(offset)
	})
}

// TruncateFullyAndStartAt removes all records. The next one gets the given offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	return l.cut(func() (bool, error) { return true, l.restartAt(offset) })
}

// cut calls change, which truncates the log and reports whether records or segments
// changed, and makes the result durable.
//
// A power cut must not bring the removed records back once new ones have taken their
// offsets. So cut takes three steps, and the caller appends nothing before it returns:
//
//  1. change cuts the log, with mu held. It lowers the log end first, so that readers stop
//     there before the bytes go. Then the later segments are renamed to .deleted, the
//     segment that holds the offset is cut, and the epoch file is written.
//  2. fsync covers the partition directory and the cut segment. Without that, a power cut
//     could undo the renames. An old segment that happens to begin where the new records
//     end would then continue them, and the log would mix records of two leaders. If both
//     have the same epoch, nothing would detect it.
//  3. The checkpoint is written with the lower recovery point. Recovery trusts everything
//     below the recovery point. With the old one it would also trust new records that
//     were never fsynced. The checkpoint also drops the removed records from the journal.
//
// cutMu is held throughout, so no other truncation comes in between. mu is free
// during steps 2 and 3, because they wait for the disk.
//
// Replicas fill up together, so a full disk is common here. The epoch file and the
// checkpoint, which need space, can wait for the next append. If anything else in step 1
// or 2 fails, memory and disk may disagree. Then the data directory goes offline, and the
// next start finds out what is there.
func (l *Log) cut(change func() (changed bool, err error)) error {
	if err := l.usable(); err != nil {
		return err
	}
	l.cutMu.Lock()
	defer l.cutMu.Unlock()
	if err := l.cutFiles(change); err != nil {
		return l.storage(err, "truncate the log")
	}
	return l.home.lowerRecoveryPoint(l)
}

// cutFiles takes the first two steps of cut.
func (l *Log) cutFiles(change func() (changed bool, err error)) error {
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.files.Lock()
	l.mu.Lock()
	changed, err := false, error(nil)
	if !l.gone.Load() { // otherwise the directory may belong to a new log by now
		changed, err = change()
	}
	if changed {
		l.durableBytes.Store(l.appendedBytes.Load()) // the tail is cut off, or is fsynced next
		l.pointAhead.Store(true)
	}
	l.mu.Unlock()
	l.files.Unlock()
	if err == nil && changed {
		err = l.fsync()
	}
	if err != nil {
		l.home.offline(err)
	}
	return err
}

// appendable is like usable, and also finishes a truncation that failed in its last step.
func (l *Log) appendable() error {
	if err := l.usable(); err != nil || !l.pointAhead.Load() {
		return err
	}
	l.cutMu.Lock()
	defer l.cutMu.Unlock()
	return l.home.lowerRecoveryPoint(l)
}

// truncateTo removes the records at and above offset, which lies within the segments. The
// caller holds l.files and l.mu.
func (l *Log) truncateTo(offset int64) error {
	l.end.Store(min(l.end.Load(), offset))
	offset, gone, err := l.segs.TruncateTo(offset)
	if err != nil {
		return err
	}
	l.discard(gone)
	l.synced.Store(min(l.synced.Load(), offset))
	l.durable.Store(min(l.durable.Load(), offset))
	l.cleaned.Store(min(l.cleaned.Load(), offset))
	l.end.Store(offset)
	l.hw.Store(min(l.hw.Load(), offset))
	if err := l.epochs.truncate(offset); err != nil {
		return err
	}
	l.start.Store(min(l.start.Load(), offset))
	if err := l.producers.reload(l.start.Load(), offset, l.home.m.o.Now()); err != nil {
		return err
	}
	l.setHighWatermarkLocked(l.hw.Load())
	return nil
}

// restartAt replaces all segments by an empty one at offset. The caller holds l.files and
// l.mu.
func (l *Log) restartAt(offset int64) error {
	l.synced.Store(offset)
	l.durable.Store(offset)
	l.cleaned.Store(min(l.cleaned.Load(), offset))
	l.end.Store(offset)
	l.start.Store(offset)
	gone, err := l.segs.RestartAt(offset)
	if err != nil {
		return err
	}
	l.discard(gone)
	l.epochs.Clear()
	l.epochs.latest = l.epochs.LatestEpoch()
	l.producers.strayOf, l.producers.atRoll = none, nil
	if err := l.producers.TruncateFullyAndStartAt(offset); err != nil {
		return err
	}
	l.setHighWatermarkLocked(offset)
	return l.epochs.written(l.epochs.Flush())
}

// discard removes the producer snapshots of segments that left the log, and schedules the
// removal of their files after file.delete.delay.ms. The caller holds l.mu.
func (l *Log) discard(segs []*segment.Segment) {
	for _, s := range segs {
		if err := l.producers.RemoveSnapshot(s.BaseOffset()); err != nil {
			l.home.logger.Warn("a producer snapshot was not removed", "partition", l.tp.String(), "error", err)
		}
		l.home.later(l.cfg.Load().FileDeleteDelayMs, s.Remove)
	}
}
