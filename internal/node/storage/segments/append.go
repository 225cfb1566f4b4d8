package segments

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Set is one or more whole batches that are written together.
type Set struct {
	Bytes []byte
	// First and Last are the offsets of the first and the last record.
	First, Last    int64
	MaxTimestampMs int64
	// Hold lets the segment keep the batches in memory; see segment.Segment.Hold.
	Hold bool
}

// Limits say when a segment is full: segment.bytes and segment.ms.
type Limits struct {
	Bytes int64
	AgeMs int64
	NowMs int64
}

// Full reports whether the active segment has no room for s and must be rolled first
// (LogSegment.shouldRoll). An empty segment takes a set of any size. The caller holds the
// owner's lock.
func (l *List) Full(s *Set, limits Limits) (bool, error) {
	seg := l.Active()
	size := seg.Size()
	if size+int64(len(s.Bytes)) > limits.Bytes && size > 0 || !seg.Fits(s.Last) || seg.IndexFull() {
		return true, nil
	}
	if size == 0 {
		return false, nil
	}
	waited, err := seg.WaitedForRollMs(limits.NowMs, s.MaxTimestampMs)
	return waited > limits.AgeMs-seg.JitterMs(), err
}

// Roll seals the active segment and creates the next one at offset base. It returns false
// if the active segment is empty and begins there already. The next Sync makes the change
// durable. After an error nothing has changed, so the caller may try again. The caller
// holds the owner's lock.
func (l *List) Roll(base int64) (bool, error) {
	old := l.Active()
	if old.BaseOffset() >= base {
		return false, nil
	}
	// If a power cut took the name of the first segment and left the second, the log would
	// look whole, and begin later.
	if len(l.View()) == 1 && l.NamesUnsynced() {
		if err := l.SyncNames(); err != nil {
			return false, err
		}
	}
	if old.Torn() {
		if err := old.Repair(); err != nil {
			return false, err
		}
	}
	if err := l.syncInherited(); err != nil {
		return false, err
	}
	// A kill must not leave a hole before the next segment.
	if err := old.Spill(); err != nil {
		return false, err
	}
	next, err := segment.Create(base, l.options())
	if err != nil {
		return false, err
	}
	if err := old.Seal(); err != nil {
		return false, errors.Join(err, next.Remove())
	}
	l.unsynced = append(l.unsynced, old)
	l.newNames = true
	l.publish(append(append(View(nil), l.View()...), next))
	return true, nil
}

// Append writes s to the active segment. After an error nothing of it is visible. The
// caller holds the owner's lock.
func (l *List) Append(s *Set) error {
	if err := l.syncInherited(); err != nil {
		return err
	}
	if s.Hold {
		return l.Active().Hold(s.Bytes)
	}
	return l.Active().Append(s.Bytes)
}
