package segment

import "github.com/tidemark-io/tidemark/internal/node/storage/filecache"

// BehindStep is the unit of WriteBehind. The kernel keeps a file in pieces of up to the size of a
// write, and locks a piece while it hands it to the disk. Whole steps rarely end in the piece that
// the next append needs.
const BehindStep = 256 << 10

// WriteOut starts writing to disk what was appended since the last Sync. It does not
// wait.
func (s *Segment) WriteOut() {
	if h := s.unsyncedFile(); h != nil {
		h.WriteOut()
		h.Release()
	}
}

// WriteBehind is like WriteOut, but leaves the end of the file alone.
func (s *Segment) WriteBehind() {
	if h := s.unsyncedFile(); h != nil {
		s.behind.Store(h.WriteBehind(s.behind.Load(), s.Size(), BehindStep))
		h.Release()
	}
}

// WaitingBytes returns about how much of the segment is not on its way to the disk yet.
func (s *Segment) WaitingBytes() int64 { return s.Size() - s.behind.Load() }

// unsyncedFile returns a reference to the .log, or nil if it has not changed since the last Sync began.
func (s *Segment) unsyncedFile() *filecache.Handle {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pin != nil {
		s.pin.Retain()
	}
	return s.pin
}
