package segment

import (
	"errors"
	"io/fs"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// When a log is fsynced every few appends, the segment reserves disk space ahead of its
// end. An fdatasync then need not allocate blocks for the new bytes. On ext4 that
// allocation takes more than a third of the CPU time of a small fsync, and only half as
// many fsyncs get through (bench/README.md). Logs that are fsynced in large steps gain
// nothing and reserve nothing.
//
// It also reserves the space of what it holds in memory, because that may be acknowledged
// before it is written.
//
// The space reserved is a quarter of the segment's size, within the bounds below. It is
// given back when the segment is sealed or closed, and by recovery after a crash.
const (
	reserveFrom = 1 << 20 // smaller segments reserve nothing
	reserveMin  = 256 << 10
	reserveMax  = 2 << 20
	// holdMin takes the place of reserveMin for what is held, which small segments do too.
	holdMin = 128 << 10
	// reserveStep is the largest growth between two syncs that counts as small.
	reserveStep = 1 << 20
)

// reservation is the state of reserving for one segment. Segment.aheadMu guards it.
type reservation struct {
	synced int64 // size at the last fsync
	step   int64 // growth between the last two
	end    int64 // end of the reserved space, or 0
	off    bool  // stop trying: the disk is full, or the file system cannot reserve
}

// next is called after an fsync at size, and returns the range to reserve, if any.
func (r *reservation) next(size int64) (from, to int64, ok bool) {
	step := size - r.synced
	r.synced, r.step = size, step
	if r.off || step <= 0 || step > reserveStep || size < reserveFrom || size+step <= r.end {
		return 0, 0, false
	}
	from = max(size, r.end)
	return from, size + min(max(size/4, reserveMin), reserveMax), true
}

// reserve reserves space after an fsync of h, if that is worth it.
func (s *Segment) reserve(h *filecache.Handle) {
	s.aheadMu.Lock()
	defer s.aheadMu.Unlock()
	if from, to, ok := s.ahead.next(s.size.Load()); ok && !s.sealed.Load() {
		s.reserveRange(h, from, to)
	}
}

// reserveToHold reports whether n bytes at pos are worth holding, and have their disk space.
func (s *Segment) reserveToHold(h *filecache.Handle, pos, n int64) bool {
	s.aheadMu.Lock()
	defer s.aheadMu.Unlock()
	if max(pos-s.ahead.synced, s.ahead.step) < s.holdAfter {
		return false
	}
	if pos+n > s.ahead.end && !s.ahead.off {
		s.reserveRange(h, max(pos, s.ahead.end), pos+n+min(max(pos/4, holdMin), reserveMax))
	}
	return pos+n <= s.ahead.end
}

// forgetReservation follows a truncation, which frees all space after the new end.
func (s *Segment) forgetReservation() {
	s.aheadMu.Lock()
	defer s.aheadMu.Unlock()
	s.ahead.end, s.ahead.synced = 0, min(s.ahead.synced, s.size.Load())
}

// reserveRange extends the reservation, or gives up reserving. The caller holds s.aheadMu.
func (s *Segment) reserveRange(h *filecache.Handle, from, to int64) {
	if err := h.Reserve(from, to); err != nil {
		s.ahead.off = true
		if !vfs.IsShortage(err) && !errors.Is(err, errors.ErrUnsupported) {
			s.logger.Warn("no disk space is reserved for a segment", "segment", s.FilePath(kindLog), "error", err)
		}
		return
	}
	s.ahead.end = to
}

// Unreserve gives back the space reserved after the end. Nobody may append to the segment
// meanwhile, nor run Sync or TruncateTo: the segment is sealed, or its log is closed or
// still being loaded.
func (s *Segment) Unreserve() {
	s.aheadMu.Lock()
	defer s.aheadMu.Unlock()
	if s.ahead.end == 0 {
		return
	}
	s.ahead.end = 0
	h, err := s.log.Acquire(false)
	if err == nil {
		err = h.Unreserve()
		h.Release()
	}
	if err != nil {
		s.logger.Warn("the disk space reserved for a segment was not given back", "segment", s.FilePath(kindLog), "error", err)
	}
}

// NoteSpace gives a segment that was just opened the result of Stat for its .log. An empty one may have
// space that was reserved before a crash. Recover opens it only then, because a start may find very many.
func (s *Segment) NoteSpace(info fs.FileInfo) {
	s.aheadMu.Lock()
	defer s.aheadMu.Unlock()
	if info.Size() == 0 && !vfs.TakesNoSpace(info) {
		s.ahead.end = 1 // how much does not matter to Unreserve
	}
}
