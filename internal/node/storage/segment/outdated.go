package segment

import "fmt"

// A file from before a compaction has right batches. But it has values whose tombstones the cleaner has removed since,
// so deleted keys would return. The size tells such a file from the one that the cleaner wrote.

// MergedAway stands for the size of a segment whose offsets the cleaner has put into an earlier one.
const MergedAway = -1

// SetCleanedBytes says which size the cleaner has given the .log. With 0, any size is right.
func (s *Segment) SetCleanedBytes(size int64) { s.cleanedBytes.Store(size) }

// CleanedBytes returns the size from SetCleanedBytes.
func (s *Segment) CleanedBytes() int64 { return s.cleanedBytes.Load() }

// Outdated reports whether the .log has bytes, and is not the file that the cleaner wrote. Read refuses such a segment.
func (s *Segment) Outdated() bool {
	cleaned := s.cleanedBytes.Load()
	return cleaned != 0 && s.Size() != cleaned && s.Size() > 0
}

func (s *Segment) outdatedError() error {
	return fmt.Errorf("%w: %s is not the file that the last compaction has left, and may have deleted keys", ErrCorrupt, s.FilePath(kindLog))
}
