package segment

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// ShrinkToPlaceholder replaces all batches by one placeholder for their offsets (record.NewPlaceholder). That frees all
// but one block of the .log and needs no new one, and after a crash at any point the segment ends where it did. Readers
// must not ask for the records any more, and nobody may append. After a shortage, call it again.
func (s *Segment) ShrinkToPlaceholder() error {
	end, err := s.NextOffset()
	if err != nil || s.Size() <= record.HeaderSize {
		return err
	}
	placeholder := record.NewPlaceholder(s.base, end, s.epochOfLastBatch(end))
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	if err := h.Spill(); err != nil {
		return err
	}
	// The placeholder lies within the first sector, so a power cut leaves all of it or nothing.
	if _, err := h.WriteAt(placeholder, 0); err != nil {
		return err
	}
	if err := s.syncLog(h); err != nil {
		return vfs.Final(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.resetIndexes(); err != nil {
		s.next = end
		return err
	}
	s.noteBatch(placeholder, 0, record.HeaderSize)
	s.cleanedBytes.Store(0)
	s.size.Store(record.HeaderSize)
	s.unverified.truncate(0)
	s.torn = true
	return vfs.Final(s.cutTorn(h))
}

// settlePlaceholder is called before recovery cuts the .log at end. If only a placeholder stays, it may not be on the
// disk, although it lies below the recovery point: the last process may have ended before its fsync, or because that had
// failed (see Settle). The cut would then leave the beginning of an old batch, which hides every later record.
func (s *Segment) settlePlaceholder(h *filecache.Handle, end int64) error {
	if end != record.HeaderSize {
		return nil
	}
	if err := writeAgain(h, 0, end); err != nil {
		return err
	}
	return vfs.Final(s.syncLog(h))
}

// epochOfLastBatch returns record.NoLeaderEpoch if that batch cannot be read, because a damaged log must make room too.
func (s *Segment) epochOfLastBatch(end int64) int32 {
	epoch := record.NoLeaderEpoch
	_ = s.Walk(end-1, func(b record.Batch, _ int64) (bool, error) {
		epoch = b.PartitionLeaderEpoch()
		return false, nil
	})
	return epoch
}

// PlaceholderEnd returns the offset after the placeholder with which the segment begins, or 0 if it has none. It may be
// called before Recover.
func (s *Segment) PlaceholderEnd() (int64, error) {
	if s.Size() < record.HeaderSize {
		return 0, nil
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return 0, err
	}
	defer h.Release()
	first := make(record.Batch, record.HeaderSize)
	if err := readFull(h, first, 0); err != nil && !errors.Is(err, errNotBatch) {
		return 0, err
	}
	if !first.IsPlaceholder() || first.BaseOffset() != s.base {
		return 0, nil
	}
	return first.NextOffset(), nil
}
