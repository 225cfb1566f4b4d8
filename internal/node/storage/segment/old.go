package segment

// recentBytes is how much of the end of an active segment is taken to be in the page cache.
const recentBytes = 1 << 20

// OldRange returns the part of the .log that begins at about offset, and has up to maxBytes. It returns false if those
// records are recent, or cannot be found. It reads nothing of the .log. The caller must release the file.
func (s *Segment) OldRange(offset, maxBytes int64) (ReadResult, bool) {
	if !s.ready.Load() || s.isRecent(offset) {
		return ReadResult{}, false
	}
	from, err := s.where(offset)
	sizeBytes := min(maxBytes, s.Size()-from.pos)
	if err != nil || sizeBytes <= 0 {
		return ReadResult{}, false
	}
	h, err := s.log.Acquire(false)
	return ReadResult{File: h, Pos: from.pos, Len: int(sizeBytes)}, err == nil
}

// isRecent estimates without the index, as if all records had the same size.
func (s *Segment) isRecent(offset int64) bool {
	if s.sealed.Load() {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return float64(s.next-offset)*float64(s.Size()) <= recentBytes*float64(s.next-s.base)
}
