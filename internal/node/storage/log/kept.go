package log

import (
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// A restore point notes the start and the end of each log, and reads the batches between them later. This file keeps the
// segments as they are until then. Otherwise DeleteRecords could remove what a commit in the point has not reached, and the
// cleaner could remove a record because of one that the point lacks.

// Retention waits for restore points no longer than this. A log is oversized at twice its retention.bytes, and a segment.
const (
	retentionWaitsMs = 120_000
	oversizedWaitsMs = 10_000
)

// keeping is the state of one log.
type keeping struct {
	// releasedBy is the number of the last Keeper that has released the log.
	releasedBy atomic.Int64
	pause      atomic.Pointer[cleanerPause]
	// refusedMs is the uptime since which retention has found the log kept each time, or nil. Log.files guards it.
	refusedMs *int64
}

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
		l.kept.releasedBy.Store(k.number)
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

func (l *Log) hasKeeper() bool {
	keeper := l.home.m.keeper.Load()
	return keeper != 0 && l.kept.releasedBy.Load() != keeper
}

// isKept reports whether the cleaner must stay away. It looks at the pause last, which begins before a Keeper ends.
func (l *Log) isKept() bool { return l.hasKeeper() || l.lasts(l.kept.pause.Load()) }

// keepsOldSegments is false when retention has waited long enough, and on a disk that takes no records, because producers
// come before a restore point. ReadKept then notices what is gone. The caller holds l.files.
func (l *Log) keepsOldSegments() bool {
	if !l.hasKeeper() {
		l.kept.refusedMs = nil
		return false
	}
	nowMs := l.home.m.o.Uptime()
	if l.kept.refusedMs == nil {
		l.kept.refusedMs = &nowMs
	}
	waitsMs := int64(retentionWaitsMs)
	if cfg := l.cfg.Load(); cfg.RetentionBytes >= 0 && (l.SizeBytes()-int64(cfg.SegmentBytes))/2 > cfg.RetentionBytes {
		waitsMs = oversizedWaitsMs
	}
	return nowMs-*l.kept.refusedMs < waitsMs && !l.Disk().IsFull()
}

// PauseID names the base for which the cleaner pauses, and the leader that uploads it.
type PauseID struct {
	LeaderEpoch  int32
	Base, BaseMs int64
}

type cleanerPause struct {
	id      PauseID
	untilMs int64
}

func (l *Log) lasts(p *cleanerPause) bool { return p != nil && l.home.m.o.Uptime() < p.untilMs }

// PauseCleaner keeps the cleaner away beyond the end of the Keeper, for a base that takes several points.
func (l *Log) PauseCleaner(id PauseID, lengthMs int64) {
	l.kept.pause.Store(&cleanerPause{id: id, untilMs: l.home.m.o.Uptime() + lengthMs})
}

// ProlongPause reports whether that pause has lasted until now, and if so lets it last for lengthMs from now on.
func (l *Log) ProlongPause(id PauseID, lengthMs int64) bool {
	old := l.kept.pause.Load()
	if !l.lasts(old) || old.id != id {
		return false
	}
	isProlonged := l.kept.pause.CompareAndSwap(old, &cleanerPause{id: id, untilMs: l.home.m.o.Uptime() + lengthMs})
	if isProlonged && !l.lasts(old) { // the cleaner may have come in between
		l.EndPause()
		return false
	}
	return isProlonged
}

// EndPause ends any pause of the cleaner.
func (l *Log) EndPause() { l.kept.pause.Store(nil) }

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
