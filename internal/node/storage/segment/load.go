package segment

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// tailSlack is the number of index intervals that may follow the last index entry. If
// there are more, entries must have been lost.
const tailSlack = 8

// ensure loads the indexes at first use and checks their last entries. If they do not
// match the .log, it rebuilds them.
func (s *Segment) ensure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready.Load() {
		return nil
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	reason := s.loadIndexes()
	if reason == nil {
		reason = s.checkTail(h)
	}
	switch {
	case reason == nil:
	case errors.Is(reason, index.ErrCorrupt), errors.Is(reason, errNotBatch), errors.Is(reason, fs.ErrNotExist):
		if err := s.rebuildLocked(h, reason); err != nil {
			return err
		}
	default:
		return reason
	}
	s.ready.Store(true)
	return nil
}

// loadIndexes opens both sparse indexes. A segment without records may have none.
func (s *Segment) loadIndexes() error {
	empty := s.Size() == 0
	if err := s.offsets.Load(); err != nil {
		if !empty || !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.offsets.Create()
	}
	if err := s.times.Load(); err != nil {
		if !empty || !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		s.times.Create()
	}
	return nil
}

// checkTail checks that the last offset entry matches the .log, and reads the headers
// after it. That finds the next offset, and shows whether the index has lost entries.
func (s *Segment) checkTail(h *filecache.Handle) error {
	size := s.Size()
	last, ok := s.offsets.Last()
	w := newWalker(h, size)
	defer w.close()
	if ok && last.Position >= size {
		return fmt.Errorf("%w: its last entry points at %d in a log of %d bytes", index.ErrCorrupt, last.Position, size)
	}
	s.next = s.base
	var since int64
	for pos := last.Position; pos < size; {
		b, err := w.header(pos)
		if err != nil {
			return err
		}
		if ok && pos == last.Position && (b.BaseOffset() > last.Offset || b.LastOffset() > last.Offset) {
			return fmt.Errorf("%w: its last entry names offset %d, the batch there begins at %d", index.ErrCorrupt, last.Offset, b.BaseOffset())
		}
		if since > tailSlack*s.interval {
			return fmt.Errorf("%w: entries are missing behind offset %d", index.ErrCorrupt, last.Offset)
		}
		if b.BaseOffset() < s.next {
			return outOfOrder(b, s.next)
		}
		s.last = LastBatch{LeaderEpoch: b.PartitionLeaderEpoch()}
		if pos == 0 || pos > last.Position {
			s.last.SkippedOffsets = b.BaseOffset() - s.next
		}
		s.next = b.NextOffset()
		since += int64(b.LengthBytes())
		pos += int64(b.LengthBytes())
	}
	s.sinceEntry = since
	return nil
}

// repair rebuilds the indexes after an entry turned out to be wrong.
func (s *Segment) repair(reason error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	return s.rebuildLocked(h, reason)
}

// rebuildLocked rebuilds both sparse indexes from the batch headers. The caller holds
// s.mu.
func (s *Segment) rebuildLocked(h *filecache.Handle, reason error) error {
	s.logger.Warn("rebuilding the indexes of a segment from its log",
		"segment", s.FilePath(kindLog), "sizeBytes", s.Size(), "reason", reason)
	next := s.next
	if err := s.resetIndexes(); err != nil {
		return err
	}
	size := s.Size()
	w := newWalker(h, size)
	defer w.close()
	for pos := int64(0); pos < size; {
		b, err := w.header(pos)
		if err == nil && b.BaseOffset() < s.next {
			err = outOfOrder(b, s.next)
		}
		if err != nil {
			s.next = next // the segment still ends there
			return s.corrupt(pos, err)
		}
		s.noteBatch(b, pos, int64(b.LengthBytes()))
		pos += int64(b.LengthBytes())
	}
	s.maxKnown = true
	if s.sealed.Load() {
		s.indexDirty = true
		return s.sealLocked(true)
	}
	// Write the entries now, so that a crash does not make us scan the segment again.
	s.indexError(s.offsets.Flush())
	s.indexError(s.times.Flush())
	return nil
}

// resetIndexes empties both sparse indexes and the fields that were computed with them.
func (s *Segment) resetIndexes() error {
	if err := s.offsets.Adopt(0, 0); err != nil {
		return err
	}
	if err := s.times.Adopt(0); err != nil {
		return err
	}
	s.recent, s.recentAt = nil, 0
	s.sinceEntry, s.next = 0, s.base
	s.firstTs = noFirst
	s.maxTs = index.TimeEntry{TimestampMs: -1, Offset: s.base}
	s.maxKnown, s.timesUnproven = false, false
	return nil
}

// NextOffset returns the offset after the last batch, or the base offset if there is
// none.
func (s *Segment) NextOffset() (int64, error) {
	if !s.ready.Load() {
		if err := s.ensure(); err != nil {
			return 0, err
		}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.next, nil
}

// Walk calls fn for each batch, from the one that holds offset from, until fn returns
// false. fn gets the header only, but control batches whole. The batch is valid until fn
// returns.
func (s *Segment) Walk(from int64, fn func(b record.Batch, pos int64) (more bool, err error)) error {
	p, ok, err := s.find(from)
	if err != nil || !ok {
		return err
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	size := s.Size()
	w := newWalker(h, size)
	defer w.close()
	whole := &scanner{r: h, limit: size}
	for pos := p.pos; pos < size; {
		b, err := w.header(pos)
		if err != nil {
			return s.corrupt(pos, err)
		}
		n := int64(b.LengthBytes())
		if b.IsControl() {
			if b, err = whole.batch(pos); err != nil {
				return s.corrupt(pos, err)
			}
		}
		more, err := fn(b, pos)
		if err != nil || !more {
			return err
		}
		pos += n
	}
	return nil
}

// Batches calls fn for each batch, from the one that holds offset from, until fn returns
// false. Unlike Walk, it reads and verifies whole batches. The batch is valid until fn
// returns.
func (s *Segment) Batches(from int64, fn func(b record.Batch) (more bool, err error)) error {
	p, ok, err := s.find(from)
	if err != nil || !ok {
		return err
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	c := &scanner{r: h, limit: s.Size()}
	for pos := p.pos; pos < c.limit; {
		b, err := c.batch(pos)
		if err != nil {
			return s.corrupt(pos, err)
		}
		if err := b.Verify(); err != nil {
			return s.corrupt(pos, fmt.Errorf("%w: %w", errNotBatch, err))
		}
		pos += int64(len(b)) // fn may change the batch
		more, err := fn(b)
		if err != nil || !more {
			return err
		}
	}
	return nil
}
