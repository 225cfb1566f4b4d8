package segment

import (
	"errors"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// ErrTorn means that part of a failed write may still be on the disk after Size, because
// truncating it, or the fsync of that, failed too. Such a log must not be closed as clean.
var ErrTorn = errors.New("a failed write could not be cut off")

// Append writes a set of whole batches and makes them visible. On
// error nothing is visible, and the file is cut back to its old size. If that fails as
// well, the error is also ErrTorn. The caller has checked that the last offset Fits.
func (s *Segment) Append(set []byte) error { return s.append(set, false) }

// Hold is like Append, but may keep the batches in memory until the next Sync or Spill. Readers
// see them all the same. A kill loses them, so the caller promises nothing before it has made a
// copy durable (ReadTail), or the segment.
func (s *Segment) Hold(set []byte) error { return s.append(set, true) }

func (s *Segment) append(set []byte, mayHold bool) error {
	if !s.ready.Load() {
		if err := s.ensure(); err != nil {
			return err
		}
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	if s.torn {
		if err := s.cutFailedWrite(h); err != nil {
			return fmt.Errorf("%w: %w", ErrTorn, err)
		}
	}
	pos := s.size.Load()
	held := false
	if mayHold && len(set) <= filecache.MaxHoldBytes && s.reserveToHold(h, pos, int64(len(set))) {
		held, err = h.Hold(set, pos)
	}
	if err == nil && !held {
		err = s.write(h, set, pos)
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.note(set, pos)
	s.keepOpen(h)
	s.size.Store(pos + int64(len(set)))
	s.mu.Unlock()
	return nil
}

func (s *Segment) write(h *filecache.Handle, set []byte, pos int64) error {
	if err := h.Spill(); err != nil {
		return err
	}
	err := writeInPieces(h, set, pos)
	if err == nil {
		return nil
	}
	s.torn = true
	if cut := s.cutFailedWrite(h); cut != nil {
		return fmt.Errorf("%w: %w: %w", ErrTorn, err, cut)
	}
	return err
}

// writeInPieces keeps the pieces of the page cache small. The kernel makes them as large as a write, and hands each to the
// disk whole, however little of it a step asks for.
func writeInPieces(h *filecache.Handle, set []byte, pos int64) error {
	for len(set) > 0 {
		n := len(set)
		if n > behindStep {
			n = behindStep - int(pos%behindStep)
		}
		if _, err := h.WriteAt(set[:n], pos); err != nil {
			return err
		}
		set = set[n:]
		pos += int64(n)
	}
	return nil
}

// Spill writes what Hold has kept in memory.
func (s *Segment) Spill() error {
	if s.Size() == 0 {
		return nil
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	return h.Spill()
}

// keepOpen keeps the file open until the next Sync. Sync takes the pin before it fsyncs,
// so a write during the fsync pins the file again. The caller holds s.mu.
func (s *Segment) keepOpen(h *filecache.Handle) {
	if s.pin == nil {
		h.Retain()
		s.pin = h
	}
}

// cutFailedWrite cuts the file back to Size, and fsyncs it. Otherwise a power cut could bring back part of
// a batch, which recovery takes for damage, or whole batches in place of those that took their offsets.
func (s *Segment) cutFailedWrite(h *filecache.Handle) error {
	s.mu.Lock()
	err := s.cutTorn(h)
	s.mu.Unlock()
	if err != nil {
		return err
	}
	err = s.syncLog(h)
	s.torn = err != nil
	return vfs.Final(err)
}

// cutTorn cuts the file back to Size. The next Sync covers that even if nothing is appended. The caller
// holds s.mu.
func (s *Segment) cutTorn(h *filecache.Handle) error {
	s.keepOpen(h)
	if err := h.Truncate(s.size.Load()); err != nil {
		return err
	}
	s.torn = false
	s.forgetReservation()
	return nil
}

// Torn reports whether a failed write may have left bytes after Size.
func (s *Segment) Torn() bool { return s.torn }

// note adds the batches of set, written at pos, to the indexes and caches. The append
// succeeds even if an index cannot be written: see index.Offset.Append.
func (s *Segment) note(set []byte, pos int64) {
	for len(set) >= record.HeaderSize {
		b := record.Batch(set)
		n := b.LengthBytes()
		s.noteBatch(b, pos, int64(n))
		if s.recent == nil {
			s.recent = make([]boundary, 0, recentLen)
		}
		s.remember(boundary{b.BaseOffset(), pos})
		pos += int64(n)
		set = set[n:]
	}
}

// noteBatch updates the indexes for one batch. As in LogSegment.append, a batch gets an
// entry if more than interval bytes were written since the last one.
func (s *Segment) noteBatch(b record.Batch, pos, size int64) {
	ts, last := b.MaxTimestamp(), b.LastOffset()
	s.last = LastBatch{LeaderEpoch: b.PartitionLeaderEpoch(), SkippedOffsets: b.BaseOffset() - s.next}
	s.next = b.NextOffset()
	if s.firstTs == noFirst && pos == 0 {
		s.firstTs = ts
	}
	if ts > s.maxTs.TimestampMs {
		s.maxTs = index.TimeEntry{TimestampMs: ts, Offset: last}
	}
	if s.sinceEntry > s.interval {
		s.indexError(s.offsets.Append(index.OffsetEntry{Offset: last, Position: pos}))
		if s.maxTs.TimestampMs >= 0 && !s.timesUnproven {
			s.indexError(s.times.Append(s.maxTs, false))
		}
		s.sinceEntry = 0
	}
	s.sinceEntry += size
}

// indexError logs an index write that failed. The entries stay in memory for now.
func (s *Segment) indexError(err error) {
	if err != nil && !vfs.IsShortage(err) {
		s.logger.Warn("an index entry could not be written; it is kept in memory or rebuilt later",
			"segment", s.FilePath(kindLog), "error", err)
	}
}

func (s *Segment) remember(b boundary) {
	if len(s.recent) < recentLen {
		s.recent = append(s.recent, b)
		return
	}
	s.recent[s.recentAt] = b
	s.recentAt = (s.recentAt + 1) % recentLen
}

// ReserveAborted allocates disk space for n calls of AppendAborted, and holds a descriptor for
// them. Call release afterwards, also after an error.
func (s *Segment) ReserveAborted(n int) (release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.txns.Reserve(n)
}

// AppendAborted adds an aborted transaction whose marker was just appended.
func (s *Segment) AppendAborted(t index.AbortedTxn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.appendAborted(t)
}

// RestoreAborted is like AppendAborted, but skips a transaction that the index already
// has. Replaying the log uses it.
func (s *Segment) RestoreAborted(t index.AbortedTxn) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, err := s.txns.LastOffset()
	if err != nil || t.LastOffset <= last {
		return err
	}
	return s.appendAborted(t)
}

// Repair removes the bytes that a failed write left after Size.
func (s *Segment) Repair() error {
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	return s.cutFailedWrite(h)
}
