package log

import (
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// A restore point notes the start and the end of each log, and reads the batches between them later. This file keeps the
// segments as they are until then. Otherwise DeleteRecords could remove what a commit in the point has not reached, and the
// cleaner could remove a record because of one that the point lacks.

// Keeper keeps retention and the cleaner away from all logs that it has not released. What they have begun goes on.
type Keeper struct {
	m      *Manager
	number int64
}

// KeepSegments returns a Keeper, which takes the place of any earlier one. It looks at no log.
func (m *Manager) KeepSegments() Keeper {
	k := Keeper{m: m, number: m.keepers.Add(1)}
	m.keeper.Store(k.number)
	return k
}

// Release lets retention and the cleaner work on l again.
func (k Keeper) Release(l *Log) {
	if k.m.keeper.Load() == k.number {
		l.releasedBy.Store(k.number)
	}
}

// ReleaseExcept releases all logs for which isRead is false.
func (k Keeper) ReleaseExcept(isRead func(*Log) bool) {
	for _, l := range k.m.All() {
		if !isRead(l) {
			k.Release(l)
		}
	}
}

// End releases all logs.
func (k Keeper) End() {
	if k.m.keeper.CompareAndSwap(k.number, 0) {
		k.m.cleaner.Wake()
	}
}

func (l *Log) isKept() bool {
	keeper := l.home.m.keeper.Load()
	return keeper != 0 && l.releasedBy.Load() != keeper
}

// keepsOldSegments is false on a disk that takes no records, because producers come before a restore point. ReadKept then
// notices what is gone.
func (l *Log) keepsOldSegments() bool { return l.isKept() && l.home.m.o.Admit(l.home.dir.Path) == nil }

// ReadKept is like Read for a copy, with at least one batch. But it also serves the records below the log start, as long as
// the segments have them. File is nil if compaction has left nothing below upper.
func (l *Log) ReadKept(offset, upper int64, maxBytes int) (records wire.Range, err error) {
	if err := l.usable(); err != nil {
		return records, err
	}
	if err := l.refuseGaps(offset, upper); err != nil {
		return records, err
	}
	isDeleted := false
	err = l.segs.Read(func(v segments.View) error {
		if isDeleted = offset < v[0].BaseOffset(); isDeleted {
			return nil
		}
		got, err := v.Read(&segments.Request{Offset: offset, Upper: upper, MaxBytes: maxBytes, MinOneBatch: true})
		if err == nil && got.File != nil {
			records = wire.Range{File: got.File, Pos: got.Pos, Len: got.Len}
		}
		return err
	})
	// On a full disk, a deletion empties the last segment in its place. That must not pass for the work of the cleaner.
	if isDeleted || err == nil && records.File == nil && offset < l.LogStartOffset() {
		return records, kerrors.New(kerrors.OffsetOutOfRange, "offset %d of %s has been deleted", offset, l.tp)
	}
	return records, l.storage(err, "read the log")
}
