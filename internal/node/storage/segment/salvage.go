package segment

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Hole is a range of offsets whose batches are damaged. It is empty if the damage has cost no offset.
type Hole struct{ Start, End int64 }

// salvage decides which of the batches with a right checksum are in their right place. The checksum does not cover the
// base offset, so a batch that begins later than expected is trusted only when the next one agrees.
type salvage struct {
	keep  func(record.Batch) error
	holes []Hole
	err   error
	// The batches that were kept end at offset next, and at the position pos of the file.
	next, pos int64
	// pending is a copy of the batch that was found last, at pendingPos.
	pending    record.Batch
	pendingPos int64
}

// Salvage calls keep with each intact batch of a segment whose offsets end at or below end, and returns the holes
// between them. Offsets that the segment lacks at its end count as a hole.
func (s *Segment) Salvage(end int64, keep func(record.Batch) error) ([]Hole, error) {
	v := salvage{keep: keep, next: s.base}
	err := s.WithRest(func(whole Rest) error {
		complete, err := whole.Search(func(b record.Batch, pos int64) {
			limit := end
			if pos < s.unverified.bytes.Load() {
				limit = min(end, s.unverified.end.Load())
			}
			if b.BaseOffset() >= v.next && b.NextOffset() <= limit && s.Fits(b.LastOffset()) {
				v.found(b, pos)
			}
		})
		if err == nil && !complete {
			err = fmt.Errorf("%w: too many bytes of %s look like batches", ErrCorrupt, s.LogPath())
		}
		v.keepPending()
		if v.pos < whole.to || v.next < end {
			v.holes = append(v.holes, Hole{v.next, end})
		}
		return err
	})
	if err == nil {
		err = v.err
	}
	return v.holes, err
}

func (v *salvage) found(b record.Batch, pos int64) {
	overlaps := len(v.pending) > 0 && b.BaseOffset() < v.pending.NextOffset()
	switch {
	case !overlaps:
		v.keepPending()
	case v.pending.BaseOffset() == v.next: // so it is b whose base offset is wrong
		return
	}
	v.pending = append(v.pending[:0], b...)
	v.pendingPos = pos
}

func (v *salvage) keepPending() {
	if len(v.pending) == 0 || v.err != nil {
		return
	}
	if v.pendingPos > v.pos {
		v.holes = append(v.holes, Hole{v.next, v.pending.BaseOffset()})
	}
	v.next = v.pending.NextOffset()
	v.pos = v.pendingPos + int64(len(v.pending))
	v.err = v.keep(v.pending)
	v.pending = v.pending[:0]
}

// HasLostMarker reports whether NoteLostMarker holds.
func (s *Segment) HasLostMarker() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.aborted.lostMarker
}

// ForgetLostMarker takes NoteLostMarker back.
func (s *Segment) ForgetLostMarker() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted.lostMarker = false
}
