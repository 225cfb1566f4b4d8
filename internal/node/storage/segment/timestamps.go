package segment

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// decompressLimitBytes is the largest size to which one batch may decompress in a lookup
// by time.
const decompressLimitBytes = 256 << 20

// MaxTimestamp returns the largest timestamp of the segment, and the last offset of the
// first batch that has it. The timestamp is -1 if there is none.
func (s *Segment) MaxTimestamp() (index.TimeEntry, error) {
	if !s.ready.Load() {
		if err := s.ensure(); err != nil {
			return index.TimeEntry{}, err
		}
	}
	s.mu.RLock()
	t, known := s.maxTs, s.maxKnown
	s.mu.RUnlock()
	if known {
		return t, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.maxLocked()
	return s.maxTs, err
}

// maxLocked finds the largest timestamp. It starts at the last time index entry and reads
// the headers after it. Those are few, unless timestamps went down or the index was cut.
// The caller holds s.mu.
func (s *Segment) maxLocked() error {
	if s.maxKnown || s.Size() == 0 {
		s.maxKnown = true
		return nil
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	best, err := s.maxUpTo(h, s.Size())
	if errors.Is(err, index.ErrCorrupt) {
		return s.rebuildLocked(h, err)
	}
	if err != nil {
		return err
	}
	if best.TimestampMs >= max(s.maxTs.TimestampMs, 0) {
		s.maxTs = best
	}
	s.maxKnown, s.timesUnproven = true, false
	return nil
}

// maxRecoveryWalkBytes is how much a start reads to find the largest timestamp.
const maxRecoveryWalkBytes = 64 << 10

// recoverMax is maxUpTo for a start. If timestamps have long stopped rising, the last time entry lies far back, and it leaves
// the walk to maxLocked. The caller holds s.mu.
func (s *Segment) recoverMax(h io.ReaderAt, limit int64) (index.TimeEntry, error) {
	last, entered := s.times.Last()
	if !entered {
		return s.maxUpTo(h, limit)
	}
	e, _, err := s.offsets.Lookup(last.Offset)
	if err != nil || limit-e.Position <= max(maxRecoveryWalkBytes, tailSlack*s.interval) {
		return s.maxUpTo(h, limit)
	}
	s.timesUnproven = true
	return index.TimeEntry{TimestampMs: -1, Offset: s.base}, nil
}

// maxUpTo returns the largest timestamp below file position limit, from the time index
// and the headers after its last entry. If that entry does not match its batch, the error
// is index.ErrCorrupt.
func (s *Segment) maxUpTo(h io.ReaderAt, limit int64) (index.TimeEntry, error) {
	best, entered := s.times.Last()
	lie := fmt.Errorf("%w: the last time entry (%d at offset %d) names no such batch", index.ErrCorrupt, best.TimestampMs, best.Offset)
	var pos int64
	if entered {
		e, _, err := s.offsets.Lookup(best.Offset)
		if err != nil {
			return best, err
		}
		pos = e.Position
	}
	claim, proven := best, !entered
	w := newWalker(h, limit)
	defer w.close()
	for pos < limit {
		b, err := w.header(pos)
		if err != nil && !proven {
			return best, lie
		}
		if err != nil {
			return best, s.corrupt(pos, err)
		}
		if !proven && claim.Offset <= b.LastOffset() {
			// If the batch has changed and not the entry, its timestamp could make retention delete the segment early.
			if b.BaseOffset() > claim.Offset || b.MaxTimestamp() != claim.TimestampMs && !s.failsCRC(h, pos, limit) {
				return best, lie
			}
			proven = true
		}
		if proven && b.MaxTimestamp() > best.TimestampMs {
			best = index.TimeEntry{TimestampMs: b.MaxTimestamp(), Offset: b.LastOffset()}
		}
		pos += int64(b.LengthBytes())
	}
	if !proven {
		return best, lie
	}
	return best, nil
}

// failsCRC reports whether the batch at pos can be read, and is damaged.
func (s *Segment) failsCRC(r io.ReaderAt, pos, limit int64) bool {
	b, err := (&scanner{r: r, limit: limit, readBytes: walkBytes}).batch(pos)
	if err != nil || b.Verify() == nil {
		return false
	}
	s.damaged.Store(true)
	return true
}

// LargestTimestamp returns the time to compare with retention.ms: the largest record
// timestamp, or the file's modification time if the records have none.
func (s *Segment) LargestTimestamp() (int64, error) {
	t, err := s.MaxTimestamp()
	if err != nil || t.TimestampMs >= 0 {
		return t.TimestampMs, err
	}
	return s.ModifiedMs()
}

// ModifiedMs returns the time at which the file was last written.
func (s *Segment) ModifiedMs() (int64, error) {
	info, err := s.cache.FS().Stat(s.FilePath(kindLog))
	if err != nil {
		return 0, err
	}
	return info.ModTime().UnixMilli(), nil
}

// Found is the result of a lookup by time.
type Found struct {
	Offset      int64
	TimestampMs int64
	LeaderEpoch int32
}

// FindTimestamp returns the first record at or after offset from with a timestamp of ts
// or later (LogSegment.findOffsetByTimestamp).
func (s *Segment) FindTimestamp(ts, from int64) (Found, bool, error) {
	if !s.ready.Load() {
		if err := s.ensure(); err != nil {
			return Found{}, false, err
		}
	}
	for try := 0; ; try++ {
		f, ok, err := s.findTimestamp(ts, from)
		if err == nil || try > 0 || !(errors.Is(err, index.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) && !s.deleted.Load()) {
			return f, ok, err
		}
		if err := s.repair(err); err != nil {
			return Found{}, false, err
		}
	}
}

func (s *Segment) findTimestamp(ts, from int64) (Found, bool, error) {
	s.mu.RLock()
	e, entered, err := s.times.Lookup(ts)
	s.mu.RUnlock()
	if err != nil {
		return Found{}, false, err
	}
	p, ok, err := s.find(max(e.Offset, from))
	if err != nil {
		return Found{}, false, err
	}
	if !ok && entered && e.Offset >= from {
		return Found{}, false, lyingTime(e)
	}
	if !ok {
		return Found{}, false, nil
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return Found{}, false, err
	}
	defer h.Release()
	size := s.Size()
	w := newWalker(h, size)
	defer w.close()
	for pos := p.pos; pos < size; {
		b, err := w.header(pos)
		if err != nil {
			return Found{}, false, s.corrupt(pos, err)
		}
		if entered && pos == p.pos && e.Offset >= from && (e.Offset < b.BaseOffset() || b.MaxTimestamp() != e.TimestampMs) {
			return Found{}, false, lyingTime(e)
		}
		n := int64(b.LengthBytes())
		if b.MaxTimestamp() >= ts {
			whole, err := (&scanner{r: h, limit: size}).batch(pos)
			if err != nil {
				return Found{}, false, s.corrupt(pos, err)
			}
			f, ok, err := firstAt(whole, ts, from)
			if err != nil || ok {
				return f, ok, err
			}
		}
		pos += n
	}
	return Found{}, false, nil
}

func lyingTime(e index.TimeEntry) error {
	return fmt.Errorf("%w: its entry for time %d at offset %d names no such batch", index.ErrCorrupt, e.TimestampMs, e.Offset)
}

// firstAt returns the first record of b at or after offset from with a timestamp of ts or
// later.
func firstAt(b record.Batch, ts, from int64) (Found, bool, error) {
	offset, timestamp, err := b.FirstAt(ts, from, decompressLimitBytes)
	if err != nil {
		return Found{}, false, fmt.Errorf("%w: batch at offset %d: %w", ErrCorrupt, b.BaseOffset(), err)
	}
	if offset < 0 {
		return Found{}, false, nil
	}
	return Found{Offset: offset, TimestampMs: timestamp, LeaderEpoch: b.PartitionLeaderEpoch()}, true, nil
}

// FindMaxTimestamp returns the first record with the segment's largest
// timestamp.
func (s *Segment) FindMaxTimestamp() (Found, bool, error) {
	t, err := s.MaxTimestamp()
	if err != nil || t.TimestampMs < 0 {
		return Found{}, false, err
	}
	p, ok, err := s.find(t.Offset)
	if err != nil || !ok {
		return Found{}, false, err
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return Found{}, false, err
	}
	defer h.Release()
	b, err := (&scanner{r: h, limit: s.Size()}).batch(p.pos)
	if err != nil {
		return Found{}, false, s.corrupt(p.pos, err)
	}
	return firstAt(b, t.TimestampMs, b.BaseOffset())
}
