package segments

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// A copy in two passes, such as rsync without --delete, brings back files that the log has removed in between. A file
// too many is no damage. What the summary proves obsolete leaves the log before anything is read.
// It is removed if the cleaner's replacement is verified, and otherwise kept in a stray directory.

// takeOutObsolete returns v without the segments that lie inside an earlier one. s may be nil.
func (l *List) takeOutObsolete(v View, s *Summary) (View, error) {
	var kept View
	for len(v) > 0 {
		outer, n := v[0], 1
		for ; n < len(v); n++ {
			inside, err := l.liesInside(v[n], outer, s)
			if err != nil {
				return nil, err
			}
			if !inside {
				break
			}
		}
		if err := l.takeOutInside(outer, v[1:n], s); err != nil {
			return nil, err
		}
		kept = append(kept, outer)
		v = v[n:]
	}
	return kept, nil
}

// takeOutInside removes the segments that lie inside outer, or moves them aside.
func (l *List) takeOutInside(outer *segment.Segment, inside View, s *Summary) (err error) {
	var cleaned segment.Verified
	if len(inside) > 0 && s.cleanedBytesOf(outer.BaseOffset()) == outer.Size() {
		if cleaned, err = segment.VerifyFile(l.fs, outer.LogPath(), outer.BaseOffset()); err != nil {
			return err
		}
	}
	for _, seg := range inside {
		merged, err := l.isMergedInto(cleaned, seg)
		if err != nil {
			return err
		}
		takeOut := l.moveAside
		if merged {
			takeOut = l.removeMerged
		}
		if err := takeOut(seg); err != nil {
			return err
		}
	}
	return nil
}

// isMergedInto reports whether an intact result of the cleaner stands for all of seg. A first pass may have ended seg
// within a batch. A later leader's records were written after a truncation, so the cleaner's file is the older one.
func (l *List) isMergedInto(cleaned segment.Verified, seg *segment.Segment) (bool, error) {
	if !cleaned.IsWhole {
		return false, nil
	}
	end, err := segment.FileEnd(l.fs, seg.LogPath(), seg.BaseOffset())
	if err != nil || end > cleaned.Next {
		return false, err
	}
	old, err := segment.VerifyFile(l.fs, seg.LogPath(), seg.BaseOffset())
	return old.LastEpoch <= cleaned.LastEpoch, err
}

func (l *List) removeMerged(seg *segment.Segment) error {
	l.logger.Info("a file that a compaction has replaced has come back, as after a copy in two passes; it is removed again", "file", seg.LogPath())
	if err := seg.Remove(); err != nil {
		return err
	}
	return l.SyncNames()
}

// liesInside reports whether the summary and the file both say that the segment before has the first offset of seg.
// Neither is enough alone: the summary may be older than a truncation, and the CRC does not cover a batch's offset.
func (l *List) liesInside(seg, before *segment.Segment, s *Summary) (bool, error) {
	at, listed := s.find(before)
	if !listed {
		return false, nil
	}
	base := seg.BaseOffset()
	if base >= s.Segments[at].End && s.cleanedBytesOf(base) != segment.MergedAway {
		return false, nil
	}
	end, err := segment.FileEnd(l.fs, before.LogPath(), before.BaseOffset())
	return err == nil && end > base, err
}

// moveAside moves the .log of an obsolete segment into a stray directory. A full disk keeps nothing.
func (l *List) moveAside(seg *segment.Segment) error {
	path := seg.LogPath()
	err := l.saveAside(func(dir string) error { return l.fs.Rename(path, filepath.Join(dir, filepath.Base(path))) })
	if err != nil && !vfs.IsFull(err) {
		return err
	}
	l.logger.Warn("a file that the log has replaced long ago has come back, as after a copy in two passes; it is set aside, and the log is whole",
		"file", path, "keptIn", l.aside.Path)
	if err := seg.Remove(); err != nil {
		return err
	}
	return l.SyncNames()
}

// dropStaleSwaps takes the .swap files of compactions that were finished long ago for files to be deleted. Otherwise
// they would replace the result of a later compaction. s may be nil.
func (l *List) dropStaleSwaps(left *leftovers, s *Summary) error {
	for _, name := range slices.Clone(left.swapped) {
		base, suffix, _ := segment.ParseName(name)
		if s == nil || suffix != segment.LogSuffix+segment.SwapSuffix {
			continue
		}
		stale, err := l.isStaleSwap(name, base, s)
		if err != nil {
			return err
		}
		left.swapped = slices.DeleteFunc(left.swapped, func(other string) bool {
			otherBase, _, _ := segment.ParseName(other)
			if stale && otherBase == base {
				left.deleted = append(left.deleted, other)
			}
			return stale && otherBase == base
		})
	}
	return nil
}

// isStaleSwap reports whether a cleaned segment is there as the summary lists it, and has all offsets of a .swap file.
// A compaction that replaces a cleaned segment first takes its size out of the summary.
func (l *List) isStaleSwap(name string, base int64, s *Summary) (bool, error) {
	i, found := s.search(base)
	if !found {
		i--
	}
	if i < 0 || s.Segments[i].CleanedBytes <= 0 {
		return false, nil
	}
	cleaned := s.Segments[i]
	path := l.Path(segment.FileName(cleaned.Base, segment.LogSuffix))
	info, err := l.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil || info.Size() != cleaned.CleanedBytes {
		return false, err
	}
	cleanedEnd, err := segment.FileEnd(l.fs, path, cleaned.Base)
	if err != nil {
		return false, err
	}
	swapEnd, err := segment.FileEnd(l.fs, l.Path(name), base)
	return err == nil && base < cleanedEnd && swapEnd <= cleanedEnd, err
}

// LastCleaned returns the newest segment that the cleaner is known to have written, or nil.
func (v View) LastCleaned() *segment.Segment {
	for _, seg := range slices.Backward(v) {
		if seg.CleanedBytes() > 0 {
			return seg
		}
	}
	return nil
}
