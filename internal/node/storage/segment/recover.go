package segment

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Recovered is the result of Recover.
type Recovered struct {
	NextOffset     int64
	ScannedBytes   int64
	TruncatedBytes int64 // removed from the end of the file
	Reason         error // why they were removed
	// Unproven is the position of the first batch that was not known to be durable. Pass it
	// to Settle.
	Unproven int64
}

// maxStepsBack is how many index entries are tried as a starting point before the whole
// segment is scanned.
const maxStepsBack = 16

// Recover repairs the segment after a crash. It keeps whole batches up to the first
// damage, cuts the file there, and rebuilds the indexes. visit is called with every
// header that was read, and beforeCut with what is about to be cut off. Both may be nil.
//
// Everything below offset durable was fsynced before the crash, so its records need not
// be read again. The file has three parts:
//
//  1. Up to the last index entry below durable that matches its batch: skipped.
//  2. From there to durable: only the headers are read, to restore the index.
//  3. From durable to the end of the file: every batch is checked in full, by CRC, header
//     and offset. The first one that fails ends the segment, even if good batches follow.
//
// Without a matching index entry the full check begins at the start of the file. That is
// what Kafka always does (LogSegment.recover).
func (s *Segment) Recover(durable int64, visit func(record.Batch), beforeCut func(Rest) error) (Recovered, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sealed.Store(false)
	if s.Size() == 0 {
		s.Unreserve() // see NoteSpace
		if err := s.resetIndexes(); err != nil {
			return Recovered{}, err
		}
		return Recovered{NextOffset: s.base}, s.recovered()
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return Recovered{}, err
	}
	defer h.Release()
	fileSize, err := h.Size()
	if err != nil {
		return Recovered{}, err
	}
	c := &scanner{r: h, limit: fileSize}
	from, err := s.resume(c, durable, visit)
	if err != nil {
		return Recovered{}, err
	}
	r, end, err := s.scan(c, from, durable, visit)
	if err != nil {
		return r, err
	}
	if end < fileSize && beforeCut != nil {
		if err := beforeCut(Rest{seg: s, r: h, from: end, to: fileSize, next: s.next}); err != nil {
			return r, err
		}
	}
	if end < fileSize {
		if err := s.settlePlaceholder(h, end); err != nil {
			return r, err
		}
		if err := h.Truncate(end); err != nil {
			return r, err
		}
	}
	if err := h.Unreserve(); err != nil { // reserved before the crash
		return r, err
	}
	r.TruncatedBytes = fileSize - end
	s.size.Store(end)
	return r, s.recovered()
}

// recovered is the last step of Recover, when the .log and the sparse indexes agree.
func (s *Segment) recovered() error {
	s.torn = false
	s.maxKnown = !s.timesUnproven
	if err := s.truncateTxns(); err != nil {
		return err
	}
	// Write the entries now, so that a second crash does not make us scan the segment
	// again.
	s.indexError(s.offsets.Flush())
	s.indexError(s.times.Flush())
	s.ready.Store(true)
	return nil
}

// truncateTxns removes the entries of transactions that end in the part that was cut off.
// The others stay. The log adds the missing ones when it replays the producers.
//
// It fsyncs the file, also if a process before has done the removal. Otherwise a second power cut
// could bring an entry back, and by then there may be a commit marker at its offset.
func (s *Segment) truncateTxns() error {
	s.txnDirty = true
	if err := s.txns.Recover(s.next); err != nil {
		return err
	}
	return s.txns.Sync()
}

// resume keeps the index entries that match the .log, and returns the position where the
// full scan begins.
func (s *Segment) resume(c *scanner, durable int64, visit func(record.Batch)) (int64, error) {
	if durable <= s.base {
		return 0, s.resetIndexes()
	}
	if err := s.offsets.Adopt(durable, c.limit); err != nil {
		return 0, err
	}
	w := newWalker(c.r, c.limit)
	defer w.close()
	for range maxStepsBack {
		last, ok := s.offsets.Last()
		if !ok {
			break
		}
		b, err := w.header(last.Position)
		if err == nil && b.LastOffset() == last.Offset {
			from, err := s.resumeAt(w, b, last, durable, visit)
			if err != nil || from > 0 {
				return from, err
			}
			return 0, s.resetIndexes()
		}
		if err != nil && !errors.Is(err, errNotBatch) {
			return 0, err
		}
		if err := s.offsets.TruncateTo(last.Offset); err != nil {
			return 0, err
		}
	}
	return 0, s.resetIndexes()
}

// resumeAt restores the indexes up to durable, starting at batch b, which the last offset
// entry names. It returns the position where the full scan begins. It returns 0 if the
// time index does not match the .log, or if a header between b and durable is bad.
func (s *Segment) resumeAt(w *walker, b record.Batch, last index.OffsetEntry, durable int64, visit func(record.Batch)) (int64, error) {
	base, end := b.BaseOffset(), last.Position+int64(b.LengthBytes())
	if err := s.times.Adopt(last.Offset + 1); err != nil {
		return 0, err
	}
	best, err := s.recoverMax(w.r, end)
	if errors.Is(err, index.ErrCorrupt) || errors.Is(err, ErrCorrupt) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	s.recent, s.recentAt, s.sinceEntry = nil, 0, 0
	s.maxTs = best
	s.next = base
	from, err := s.stepTo(w, last.Position, durable, visit)
	if errors.Is(err, errNotBatch) {
		return 0, nil
	}
	return from, err
}

// stepTo reads the headers from pos on, adds the batches that end at or below offset
// durable to the indexes, and returns the position after them. These batches were
// fsynced, so their records are not checked.
func (s *Segment) stepTo(w *walker, pos, durable int64, visit func(record.Batch)) (int64, error) {
	for s.next < durable && pos < w.limit {
		b, err := w.header(pos)
		if err != nil {
			return pos, err
		}
		if b.BaseOffset() < s.next || !s.Fits(b.LastOffset()) {
			return pos, outOfOrder(b, s.next)
		}
		if b.BaseOffset() > s.next {
			if err := s.checkGapBefore(w.r, b, pos, w.limit); err != nil {
				return pos, err
			}
		}
		if b.NextOffset() > durable {
			break
		}
		n := int64(b.LengthBytes())
		s.noteBatch(b, pos, n)
		if visit != nil {
			visit(b)
		}
		pos += n
	}
	return pos, nil
}

// scan checks the batches from position from on, adds them to the indexes, and stops at
// the first bad one or at the end of the file.
func (s *Segment) scan(c *scanner, from, durable int64, visit func(record.Batch)) (Recovered, int64, error) {
	r := Recovered{Unproven: from}
	pos := from
	for pos < c.limit {
		b, err := c.batch(pos)
		if err == nil {
			err = s.acceptable(b)
		}
		if err == nil && b.BaseOffset() > s.next {
			err = s.checkGapBefore(c.r, b, pos, c.limit)
		}
		if errors.Is(err, errNotBatch) {
			r.Reason = fmt.Errorf("at position %d: %w", pos, err)
			break
		}
		if err != nil {
			return r, pos, err
		}
		s.noteBatch(b, pos, int64(len(b)))
		if visit != nil {
			visit(b)
		}
		pos += int64(len(b))
		if b.NextOffset() <= durable {
			r.Unproven = pos
		}
	}
	r.NextOffset = s.next
	r.ScannedBytes = pos - from
	return r, pos, nil
}

func (s *Segment) acceptable(b record.Batch) error {
	if err := b.Verify(); err != nil {
		return fmt.Errorf("%w: %w", errNotBatch, err)
	}
	if b.BaseOffset() < s.next || !s.Fits(b.LastOffset()) {
		return fmt.Errorf("%w: offsets %d to %d after %d in a segment of base %d", errNotBatch, b.BaseOffset(), b.LastOffset(), s.next, s.base)
	}
	return nil
}

// checkGapBefore is for a batch at pos that does not begin where the one before has ended. Compaction leaves such gaps.
// But if the following batch begins where b would end without the gap, a bit of b's base offset has flipped.
func (s *Segment) checkGapBefore(r io.ReaderAt, b record.Batch, pos, limit int64) error {
	c := scanner{r: r, limit: limit, readBytes: record.HeaderSize}
	following, err := c.baseOffsetAt(pos+int64(b.LengthBytes()), -1)
	if err == nil && following == s.next+b.NextOffset()-b.BaseOffset() {
		return fmt.Errorf("%w: offsets %d to %d between %d and %d", errNotBatch, b.BaseOffset(), b.LastOffset(), s.next, following)
	}
	return err
}

// NoteFiles gives a segment that was just opened the sorted names in its directory. Small segments have
// no indexes, and looking for them took a fifth of the start with many partitions.
func (s *Segment) NoteFiles(names []string) {
	lacks := func(suffix string) bool {
		_, found := slices.BinarySearch(names, FileName(s.base, suffix))
		return !found
	}
	if lacks(IndexSuffix) {
		s.offsets.NoteMissing()
	}
	if lacks(TimeIndexSuffix) {
		s.times.NoteMissing()
	}
	if lacks(TxnIndexSuffix) {
		s.txns.NoteMissing()
	}
}

// Unseal makes a segment writable again: the newest one of a log that was loaded.
func (s *Segment) Unseal() { s.sealed.Store(false) }
