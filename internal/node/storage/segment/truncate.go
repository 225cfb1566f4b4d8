package segment

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// EndBelow returns the offset after the last batch that ends below offset, or the base offset
// if there is none. That is where the segment would end after TruncateTo and a restart. It
// is lower than offset if that lies in a batch, or in a gap that compaction has left.
func (s *Segment) EndBelow(offset int64) (int64, error) {
	if offset <= s.base {
		return s.base, nil
	}
	if _, _, err := s.find(offset - 1); err != nil { // loads the index, and repairs it
		return 0, err
	}
	s.mu.RLock()
	entry, _, err := s.offsets.Lookup(offset - 1)
	s.mu.RUnlock()
	if err != nil {
		return 0, err
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return 0, err
	}
	defer h.Release()
	w := newWalker(h, s.Size())
	defer w.close()
	end := s.base
	for pos := entry.Position; pos < w.limit; {
		b, err := w.header(pos)
		if err != nil {
			return 0, s.corrupt(pos, err)
		}
		if b.LastOffset() >= offset {
			break
		}
		end, pos = b.NextOffset(), pos+int64(b.LengthBytes())
	}
	return end, nil
}

// TruncateTo removes the batch that holds offset and everything after it. It returns the
// offset that the segment ends at: the base offset of that batch if it began before offset,
// or else offset. After a shortage, call it again before anything is appended.
func (s *Segment) TruncateTo(offset int64) (end int64, err error) {
	p, ok, err := s.findCut(offset)
	if err != nil {
		return offset, err
	}
	s.cleanedBytes.Store(0)
	if ok {
		offset = min(offset, p.base)
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return offset, err
	}
	defer h.Release()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.offsets.TruncateTo(offset); err != nil {
		return offset, err
	}
	if err := s.times.TruncateTo(offset); err != nil {
		return offset, err
	}
	s.sealed.Store(false)
	s.next = offset
	s.recent, s.recentAt = nil, 0
	s.maxTs = index.TimeEntry{TimestampMs: -1, Offset: s.base}
	s.maxKnown = false
	if ok {
		s.size.Store(p.pos) // lower Size before the bytes go, so that readers stop there
		s.torn = true
		s.unverified.truncate(p.pos)
	}
	if s.size.Load() == 0 {
		s.firstTs = noFirst
		s.damaged.Store(false)
	}
	last, _ := s.offsets.Last()
	s.sinceEntry = s.size.Load() - last.Position
	if s.torn {
		if err := s.cutTorn(h); err != nil {
			return offset, err
		}
	}
	return offset, s.truncateAborted(h, offset)
}

// findCut is like find. A segment that is to become empty is not read, so that a damaged one can be emptied.
func (s *Segment) findCut(offset int64) (place, bool, error) {
	if offset > s.base || s.Size() == 0 {
		return s.find(offset)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready.Load() {
		if err := s.resetIndexes(); err != nil {
			return place{}, false, err
		}
		s.ready.Store(true)
	}
	return place{base: s.base}, true, nil
}

// truncateAborted removes the transactions that end at or above offset from their index. It
// fsyncs the .log first. If a power cut brought a marker back without its entry, readers would
// take the aborted records for committed ones. The caller holds s.mu.
func (s *Segment) truncateAborted(log *filecache.Handle, offset int64) error {
	last, err := s.txns.LastOffset()
	corrupt := errors.Is(err, index.ErrCorrupt)
	s.noteAbortedCut(offset, corrupt || last >= offset)
	if !corrupt && (err != nil || last < offset) {
		return err
	}
	if err := s.syncLog(log); err != nil {
		return vfs.Final(err)
	}
	s.txnDirty = true // see truncateTxns
	return s.txns.Recover(offset)
}
