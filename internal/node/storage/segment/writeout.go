package segment

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
)

// behindStep is the unit of WriteBehind. The kernel keeps a file in pieces of up to the size of a
// write, and locks a piece while it hands it to the disk. Whole steps rarely end in the piece that
// the next append needs.
const behindStep = 256 << 10

const (
	// behindBytes are more than a segment can hold in memory plus one step.
	behindBytes = 3 * behindStep
	// spillBytes are half of what it can hold. WriteBehind writes them to the file, so that no append has to.
	spillBytes = 2 * filecache.MaxHoldBytes
)

// WriteOut starts writing to disk what was appended since the last Sync. It does not
// wait.
func (s *Segment) WriteOut() {
	if h := s.unsyncedFile(); h != nil {
		h.WriteOut()
		h.Release()
	}
}

// WriteBehind is like WriteOut for one step, and leaves the end of the file alone. It returns the size of the step.
func (s *Segment) WriteBehind() int64 {
	h := s.unsyncedFile()
	if h == nil {
		return 0
	}
	defer h.Release()
	if s.holdsMuch(h) {
		_ = h.Spill() // the next append or Sync tries again
	}
	from := s.behind.Load()
	to := h.WriteBehind(from, min(s.Size(), from+2*behindStep-1), behindStep)
	s.behind.CompareAndSwap(from, to)
	return to - from
}

// WriteStep writes up to maxBytes of UnwrittenBytes to the disk, waits for them, and returns how many. An error counts as
// one of Sync.
func (s *Segment) WriteStep(maxBytes int64) (int64, error) {
	h := s.unsyncedFile()
	if h == nil {
		return 0, nil
	}
	defer h.Release()
	from := s.behind.Load()
	to := min(s.Size(), from+maxBytes)
	if from >= to {
		return 0, nil
	}
	if err := s.inTurn(func() error { return h.WriteRange(from, to) }); err != nil {
		return 0, fmt.Errorf("write %s to the disk: %w", s.FilePath(kindLog), err)
	}
	s.behind.CompareAndSwap(from, to)
	return to - from, nil
}

// UnwrittenBytes returns about how much of the segment is not on its way to the disk yet.
func (s *Segment) UnwrittenBytes() int64 { return s.Size() - s.behind.Load() }

// IsBehind reports whether WriteBehind has work.
func (s *Segment) IsBehind() bool {
	if unwrittenBytes := s.UnwrittenBytes(); unwrittenBytes < spillBytes || unwrittenBytes >= behindBytes {
		return unwrittenBytes >= behindBytes
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pin != nil && s.holdsMuch(s.pin)
}

func (s *Segment) holdsMuch(h *filecache.Handle) bool { return s.Size()-h.HeldFrom() >= spillBytes }

// unsyncedFile returns a reference to the .log, or nil if it has not changed since the last Sync began.
func (s *Segment) unsyncedFile() *filecache.Handle {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pin != nil {
		s.pin.Retain()
	}
	return s.pin
}
