package segments

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Swap is an edit that a crash may have left unfinished. The Fetched segments, which are fsynced with their names, take
// the place of all that begin in [From, End). The old ones are durably gone before a new one gets its name.
type Swap struct {
	From, End int64
	Fetched   []SegmentSummary
}

func (w *Swap) covers(base int64) bool { return w.From <= base && base < w.End }

// finishFetchedSwap completes the Swap of s, which may be nil, and changes s accordingly. It returns the names that the
// directory has then. Unless all new segments are there, it does nothing.
func (l *List) finishFetchedSwap(names []string, s *Summary) ([]string, error) {
	if s == nil || s.Swap.End == 0 {
		return names, nil
	}
	var waiting, placed []int64
	for _, e := range s.Swap.Fetched {
		name := segment.FileName(e.Base, segment.LogSuffix)
		switch {
		case slices.Contains(names, name+fetchedSuffix):
			waiting = append(waiting, e.Base)
			name += fetchedSuffix
		case slices.Contains(names, name):
			placed = append(placed, e.Base)
		default:
			return names, nil
		}
		if same, err := l.isAsListed(name, e); !same {
			return names, err
		}
	}
	old := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		base, suffix, ok := segment.ParseName(name)
		return !ok || !segment.IsFile(suffix) || !s.Swap.covers(base) || slices.Contains(placed, base)
	})
	l.logger.Info("finishing a copy from another replica that was interrupted", "directory", l.dir.Path(), "endOffset", s.Swap.End)
	switch err := l.placeFetched(old, waiting); {
	case err == nil:
		s.noteSwapped()
	case !vfs.IsFull(err): // a full disk leaves a gap, and does not stop the start
		return nil, err
	}
	return l.fs.List(l.dir.Path())
}

func (l *List) isAsListed(name string, e SegmentSummary) (bool, error) {
	info, err := l.fs.Stat(l.Path(name))
	if err != nil || info.Size() != e.SizeBytes {
		return false, err
	}
	found, err := segment.VerifyFile(l.fs, l.Path(name), e.Base)
	return err == nil && found.IsWhole && found.Next == e.End, err
}

// placeFetched removes the old files, and gives the fetched .log files their names. Their indexes are made again.
func (l *List) placeFetched(old []string, bases []int64) error {
	if err := l.removeFiles(old); err != nil {
		return err
	}
	if err := l.SyncNames(); err != nil {
		return err
	}
	for _, base := range bases {
		path := l.Path(segment.FileName(base, segment.LogSuffix))
		if err := l.fs.Rename(path+fetchedSuffix, path); err != nil {
			return err
		}
	}
	return l.SyncNames()
}

func (s *Summary) noteSwapped() {
	from, _ := s.search(s.Swap.From)
	end, _ := s.search(s.Swap.End)
	s.Segments = slices.Concat(s.Segments[:from], s.Swap.Fetched, s.Segments[end:])
	before := ranges.Set{Gaps: s.Gaps}
	s.Gaps = before.With(ranges.Close(s.Swap.From, s.Swap.End)).Gaps
}
