package segments

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// summaryFile holds a Summary. Apache Kafka and older releases change a log without knowing of it, and it would then
// report their retention and compaction as losses. But at their start they remove every file that is named like a
// deleted segment, so it has such a name. No segment has that base offset.
//
// The file may lag behind appends, rolls, truncations and compactions, because none of them leaves a gap. So it is
// written without an fsync. Only the removal of the oldest segments looks like a loss. Before that, the file durably
// allows it (Release), or is durably gone (dropSummary).
//
// The size of a cleaned segment is the exception: a start takes any other size for an older copy. So the file is
// durably gone before such a segment is replaced again or appended to (dropSummaryIfCleanedFrom).
const summaryFile = "09223372036854775807.summary.deleted"

// summaryState is what a List knows of its file. The lock that the owner holds for WriteSummary guards it.
type summaryState struct {
	// exists is set if there is a file, or a power cut may bring one back.
	exists bool
	// crc is the checksum in the file, if hasCRC is set.
	crc    uint32
	hasCRC bool
	// released is the offset below which the fsynced file allows segments to go.
	released int64
	// cleanedBelow lies above the base offsets of all segments for which the file may have CleanedBytes.
	cleanedBelow int64
	// ends has the End of the segments that were not read since the start, by base offset.
	ends map[int64]int64
}

// ReadSummary returns the summary of a partition directory with these names, or nil if it has none. The error is
// ErrBadSummary if the file is damaged.
func ReadSummary(fsys vfs.FS, dir string, names []string) (*Summary, error) {
	if !slices.Contains(names, summaryFile) {
		return nil, nil
	}
	b, err := checkpoint.ReadFile(fsys, filepath.Join(dir, summaryFile), checkpoint.MaxFileBytes)
	if errors.Is(err, checkpoint.ErrCorrupt) {
		return nil, errors.Join(ErrBadSummary, err)
	}
	if err != nil {
		return nil, err
	}
	return DecodeSummary(b)
}

// find returns the index of the entry for a segment, if that still describes it. Only the newest segment can have
// grown. Any other change of size is the work of a compaction or a truncation, or damage.
func (s *Summary) find(seg *segment.Segment) (int, bool) {
	if s == nil {
		return 0, false
	}
	i, found := s.search(seg.BaseOffset())
	if !found {
		return 0, false
	}
	listed := s.Segments[i].SizeBytes
	return i, seg.Size() == listed || seg.Size() > listed && i == len(s.Segments)-1
}

// DoubtAborted has the transaction indexes of a log that was just opened checked before their first use. s may be nil.
func (l *List) DoubtAborted(s *Summary, logEnd int64) {
	v := l.View()
	for i, seg := range v {
		var sum segment.AbortedSum
		if at, ok := s.find(seg); ok {
			sum = s.Segments[at].Aborted
		}
		seg.DoubtAborted(sum, v.EndOf(i, logEnd))
	}
}

// HasSummary reports whether the directory may have a summary. The caller holds the lock for WriteSummary.
func (l *List) HasSummary() bool { return l.summary.exists }

// Describe returns the entry for a segment whose offsets end at or below end. It reads nothing. The caller holds the
// lock for WriteSummary, and for the active segment the owner's lock too.
func (l *List) Describe(seg *segment.Segment, end int64) SegmentSummary {
	e := SegmentSummary{Base: seg.BaseOffset(), SizeBytes: seg.Size(), CleanedBytes: seg.CleanedBytes(), Damaged: seg.Damaged(), Aborted: seg.AbortedSum(end)}
	known, ok := seg.KnownEnd()
	if !ok {
		known = max(l.summary.ends[e.Base], e.Base+min(e.SizeBytes, 1))
	}
	e.End = min(known, end)
	return e
}

// WriteSummary replaces the file, unless it has that content already. The owner holds a lock that keeps truncations,
// deletions and replacements away. Appends may go on.
func (l *List) WriteSummary(s *Summary) error {
	return l.writeSummary(s, checkpoint.WriteFileNoSync, false)
}

// Release is like WriteSummary, with an fsync. DropOldest may then remove the segments below s.LocalStart.
func (l *List) Release(s *Summary) error {
	err := l.writeSummary(s, checkpoint.WriteFile, true)
	if err == nil {
		l.summary.released = s.LocalStart
	}
	return err
}

// ReleaseAnew is Release for a full disk. It removes the old file first, so that the new one can take its room.
func (l *List) ReleaseAnew(s *Summary) error {
	if err := l.dropSummary(); err != nil {
		return err
	}
	return l.Release(s)
}

func (l *List) writeSummary(s *Summary, write func(vfs.FS, string, []byte) error, always bool) error {
	data := s.Encode()
	if !always && l.summary.hasCRC && l.summary.crc == crcOf(data) {
		return nil
	}
	l.summary.exists = true
	l.summary.released = 0
	l.summary.noteCleaned(s)
	err := write(l.fs, l.Path(summaryFile), data)
	l.summary.crc = crcOf(data)
	l.summary.hasCRC = err == nil
	return err
}

// dropSummary durably removes the file. That needs no space, so a full disk can still be freed.
func (l *List) dropSummary() error {
	if !l.summary.exists {
		return nil
	}
	l.summary.hasCRC = false
	l.summary.released = 0
	if err := l.fs.Remove(l.Path(summaryFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := l.SyncNames(); err != nil {
		return err
	}
	l.summary.exists = false
	l.summary.cleanedBelow = 0
	return nil
}

func (st *summaryState) noteCleaned(s *Summary) {
	for _, e := range s.Segments {
		if e.CleanedBytes != 0 {
			st.cleanedBelow = max(st.cleanedBelow, e.Base+1)
		}
	}
}

// dropSummaryIfCleanedFrom is called before segments with this base offset or a higher one get another size.
func (l *List) dropSummaryIfCleanedFrom(base int64) error {
	if base >= l.summary.cleanedBelow {
		return nil
	}
	return l.dropSummary()
}

// PrepareAppends is called after a start or a truncation, which may have ended the log in its cleaned part. It reports
// whether it has removed the summary. The caller holds the lock for WriteSummary, or is opening the log.
func (l *List) PrepareAppends() (dropped bool, err error) {
	existed := l.summary.exists
	err = l.dropSummaryIfCleanedFrom(l.Active().BaseOffset())
	return existed && !l.summary.exists, err
}

// cleanedBytesOf returns the size that the segment with this base offset must have, or 0.
func (s *Summary) cleanedBytesOf(base int64) int64 {
	i, found := s.search(base)
	switch {
	case found:
		return s.Segments[i].CleanedBytes
	case i > 0 && s.Segments[i-1].CleanedBytes > 0 && base < s.Segments[i-1].End:
		return segment.MergedAway
	}
	return 0
}

func (s *Summary) search(base int64) (int, bool) {
	return slices.BinarySearchFunc(s.Segments, base, func(e SegmentSummary, base int64) int { return cmp.Compare(e.Base, base) })
}
