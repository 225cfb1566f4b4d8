package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// A fetch is sent straight from the file. Not every client checks the CRC of a batch, and the CRC does not cover the
// base offset. So bytes that were on the disk before this process are verified when they are first read. What the
// process appends itself is trusted, until a check finds damage (recheck.go).

// verification is what is left to verify of a segment.
type verification struct {
	// bytes is how much of the file is from before this process. Its batches end at or below offset end.
	bytes atomic.Int64
	end   atomic.Int64

	found       atomic.Pointer[checkPlace] // the damage that a check has found, or nil
	refuses     atomic.Bool                // see RefuseDamage
	truncations atomic.Int64

	mu   sync.Mutex // a leaf
	done []verifiedSpan
}

// verifiedSpan is a run of whole batches from one file position to another. next is the offset after them.
type verifiedSpan struct{ from, to, next int64 }

// maxSpans limits how many runs a segment remembers. One that is forgotten is only verified again.
const maxSpans = 16

// truncate notes that the file is about to end at pos.
func (v *verification) truncate(pos int64) {
	v.truncations.Add(1)
	v.refuses.Store(false)
	v.bytes.Store(min(v.bytes.Load(), pos))
}

// resume returns the run that covers pos, or an empty one there.
func (v *verification) resume(pos, offset int64) verifiedSpan {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, span := range v.done {
		if span.from <= pos && pos <= span.to {
			return span
		}
	}
	return verifiedSpan{from: pos, to: pos, next: offset}
}

// remember adds a run, and joins it with those that it touches.
func (v *verification) remember(span verifiedSpan) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.done = slices.DeleteFunc(v.done, func(other verifiedSpan) bool {
		if other.to < span.from || span.to < other.from {
			return false
		}
		span.from = min(span.from, other.from)
		if other.to > span.to {
			span.to, span.next = other.to, other.next
		}
		return true
	})
	if len(v.done) == maxSpans {
		v.done = slices.Delete(v.done, 0, 1)
	}
	v.done = append(v.done, span)
}

// VerifyReads has Read verify the batches that the segment has now. They end at or below offset end.
func (s *Segment) VerifyReads(end int64) {
	s.unverified.end.Store(end)
	s.unverified.bytes.Store(s.Size())
}

// Damaged reports whether a read has found bytes in the .log that are no right batch.
func (s *Segment) Damaged() bool { return s.damaged.Load() }

// Verify reads all that VerifyReads has named, and what a check has found. The error is ErrCorrupt if a batch is damaged.
func (s *Segment) Verify() error {
	if err := s.confirmFound(); err != nil {
		return err
	}
	h, err := s.log.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	_, err = s.verify(h, 0, s.Size(), s.base)
	return err
}

var verifyBuffers = sync.Pool{New: func() any { return new([scanBytes]byte) }}

// verify checks the batches that begin from position from up to position to. The first one was found for offset.
// With ErrCorrupt it returns the position of the damaged batch.
func (s *Segment) verify(r io.ReaderAt, from, to, offset int64) (int64, error) {
	limit := s.unverified.bytes.Load()
	to = min(to, limit)
	if from >= to {
		return 0, nil
	}
	span := s.unverified.resume(from, offset)
	if span.to >= to {
		return 0, nil
	}
	buf := verifyBuffers.Get().(*[scanBytes]byte)
	defer verifyBuffers.Put(buf)
	c := &scanner{r: r, limit: limit, buf: buf[:], readBytes: int(min(to-span.to+walkBytes, scanBytes))}
	var err error
	for err == nil && span.to < to {
		err = s.verifyNext(c, &span, s.unverified.end.Load())
	}
	if span.to > span.from {
		s.unverified.remember(span)
	}
	return span.to, s.corrupt(span.to, err)
}

// verifyNext extends span by the batch at its end. The last batch ends at or below endOffset.
func (s *Segment) verifyNext(c *scanner, span *verifiedSpan, endOffset int64) error {
	if err := c.checkIfLarge(span.to); err != nil {
		return err
	}
	b, err := c.batch(span.to)
	if err != nil {
		return err
	}
	if err := b.Verify(); err != nil {
		return fmt.Errorf("%w: %w", errNotBatch, err)
	}
	base, next, end := b.BaseOffset(), b.NextOffset(), span.to+int64(len(b))
	if base < s.base || base < span.next && span.to > span.from {
		return outOfOrder(b, span.next)
	}
	if base > span.next { // compaction has left a gap, or a bit of the base offset has flipped
		following, err := c.baseOffsetAt(end, endOffset)
		if err != nil {
			return err
		}
		if next > following {
			return fmt.Errorf("%w: offsets %d to %d before %d", errNotBatch, base, next-1, following)
		}
	}
	span.to, span.next = end, next
	return nil
}

// checkIfLarge checks the CRC of a large batch in pieces. A damaged length could otherwise take all memory.
func (c *scanner) checkIfLarge(pos int64) error {
	const largeBytes, crcAt, coveredFrom = 4 << 20, 17, 21
	head, err := c.bytes(pos, record.HeaderSize)
	if err != nil {
		return err
	}
	sizeBytes := int64(record.Batch(head).LengthBytes())
	if sizeBytes < largeBytes || sizeBytes > c.limit-pos {
		return nil
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	if _, err := io.Copy(sum, io.NewSectionReader(c.r, pos+coveredFrom, sizeBytes-coveredFrom)); err != nil {
		return err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(head[crcAt:]) {
		return fmt.Errorf("%w: the CRC of %d bytes is wrong", errNotBatch, sizeBytes)
	}
	return nil
}

// baseOffsetAt returns the base offset in the header at pos, or otherwise if the file ends before that.
func (c *scanner) baseOffsetAt(pos, otherwise int64) (int64, error) {
	head, err := c.bytes(pos, record.HeaderSize)
	if errors.Is(err, errNotBatch) {
		return otherwise, nil
	}
	if err != nil {
		return 0, err
	}
	return record.Batch(head).BaseOffset(), nil
}

func outOfOrder(b record.Batch, next int64) error {
	return fmt.Errorf("%w: offsets %d to %d after %d", errNotBatch, b.BaseOffset(), b.LastOffset(), next)
}

// LastBatch describes the header of the last batch of a segment.
type LastBatch struct {
	LeaderEpoch int32
	// SkippedOffsets lie between the batch before and this one.
	SkippedOffsets int64
}

// LastBatch is for the active segment of a log that has just been opened, if that has records. It reads nothing.
func (s *Segment) LastBatch() LastBatch {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.last
}

// KnownEnd returns the offset after the last batch, if that takes no read.
func (s *Segment) KnownEnd() (int64, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.next, s.ready.Load()
}
