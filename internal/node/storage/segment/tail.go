package segment

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Tail is a copy of the batches that were once the last ones of a segment.
type Tail struct {
	BaseOffset int64 // of the segment
	Position   int64
	Batches    []byte
}

// IsFirst reports whether t is the beginning of a log.
func (t Tail) IsFirst() bool { return t.BaseOffset == 0 && t.Position == 0 }

// ReadTail copies the last n bytes, which must be whole batches, into the memory of buf. It
// checks what it reads from the file, because the kernel may drop a page that it could not
// write. Nobody may append meanwhile.
func (s *Segment) ReadTail(buf []byte, n int64) (Tail, error) {
	h, err := s.log.Acquire(false)
	if err != nil {
		return Tail{}, err
	}
	defer h.Release()
	t := Tail{BaseOffset: s.base, Position: s.Size() - n, Batches: slices.Grow(buf[:0], int(n))[:n]}
	if h.ReadHeld(t.Batches, t.Position) {
		return t, nil
	}
	if err := readFull(h, t.Batches, t.Position); err != nil {
		return Tail{}, err
	}
	for b, err := range record.Batches(t.Batches) {
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return Tail{}, err
		}
	}
	return t, nil
}

// Restore appends what the segment lacks of t, after Recover, and calls visit with each of those
// batches. It never overwrites. If t does not continue the segment, the error is ErrCorrupt.
func (s *Segment) Restore(t Tail, visit func(record.Batch)) error {
	has := s.Size() - t.Position
	if t.BaseOffset != s.base || has < 0 {
		return fmt.Errorf("%w: the batches before position %d of segment %d are missing", ErrCorrupt, t.Position, t.BaseOffset)
	}
	for b, err := range record.Batches(t.Batches[min(has, int64(len(t.Batches))):]) {
		if err == nil {
			err = s.acceptable(b)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if err := s.Append(b); err != nil {
			return err
		}
		visit(b)
	}
	return nil
}
