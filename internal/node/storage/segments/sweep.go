package segments

import (
	"errors"
	"io/fs"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// A crash can interrupt the replacement of segments by compaction, here (List.Replace) or
// in Apache Kafka (UnifiedLog.replaceSegments). It has these steps:
//
//   1. Write the new segment as .cleaned. Kafka may write several.
//   2. Rename it to .swap. Kafka begins with the highest one.
//   3. Remove the old segments. Kafka renames them to .deleted first.
//   4. Remove the .swap suffix.
//
// The replacement is decided when no .cleaned file is left. If a crash comes before that,
// the old segments stay; if it comes later, the new ones take their place.

// leftovers lists the files of a partition directory that an interrupted step left
// behind.
type leftovers struct {
	deleted, cleaned, swapped []string
	// lowest is the smallest base offset of a .cleaned file.
	lowest int64
}

// sweep finishes or undoes an interrupted replacement, removes .deleted files, and
// returns the names that are left. Where the order of two steps matters, it fsyncs the
// directory between them.
func (l *List) sweep(names []string, summary *Summary) ([]string, error) {
	left := leftovers{lowest: math.MaxInt64}
	var keep []string
	for _, name := range names {
		base, suffix, ok := segment.ParseName(name)
		switch {
		case name == summaryFile, name == rangesFile:
		case name == summaryFile+checkpoint.TempSuffix, name == rangesFile+checkpoint.TempSuffix:
			// The next summary must get a new file. It is not fsynced, so a power cut could bring back what this one has.
			left.deleted = append(left.deleted, name)
		case ok && strings.HasSuffix(suffix, segment.DeletedSuffix):
			left.deleted = append(left.deleted, name)
		case ok && strings.HasSuffix(suffix, segment.CleanedSuffix):
			left.cleaned = append(left.cleaned, name)
			left.lowest = min(left.lowest, base)
		case ok && strings.HasSuffix(suffix, segment.SwapSuffix):
			left.swapped = append(left.swapped, name)
		default:
			keep = append(keep, name)
		}
	}
	if err := l.dropStaleSwaps(&left, summary); err != nil {
		return nil, err
	}
	if err := l.undoSwap(&left); err != nil {
		return nil, err
	}
	keep, err := l.finishSwap(left.swapped, keep)
	if err != nil {
		return nil, err
	}
	return keep, l.removeFiles(left.deleted)
}

// undoSwap removes the new segments of a replacement that was not decided. It removes the
// .swap files first: without a .cleaned file beside them they would count as decided.
func (l *List) undoSwap(left *leftovers) error {
	if len(left.cleaned) == 0 {
		return nil
	}
	undecided := func(name string) bool { base, _, _ := segment.ParseName(name); return base >= left.lowest }
	var worthless []string
	for _, name := range left.swapped {
		if undecided(name) {
			worthless = append(worthless, name)
		}
	}
	left.swapped = slices.DeleteFunc(left.swapped, undecided)
	if err := l.removeFiles(worthless); err != nil {
		return err
	}
	if err := l.fs.SyncDir(l.dir.Path()); err != nil {
		return err
	}
	return l.removeFiles(left.cleaned)
}

// finishSwap replaces the old segments by the new ones, and returns the names that are
// then in the directory.
func (l *List) finishSwap(swapped, names []string) ([]string, error) {
	if len(swapped) == 0 {
		return names, nil
	}
	// The .log.swap files show which offsets are replaced. If a .log file has lost the
	// suffix .swap already, its old segment is gone, and only its indexes must be renamed.
	first, end := int64(math.MaxInt64), int64(-1)
	var logs, indexes []string
	for _, name := range swapped {
		base, suffix, _ := segment.ParseName(name)
		if suffix != segment.LogSuffix+segment.SwapSuffix {
			indexes = append(indexes, name)
			continue
		}
		logs = append(logs, name)
		next, err := segment.FileEnd(l.fs, l.Path(name), base)
		if err != nil {
			return nil, err
		}
		first, end = min(first, base), max(end, next)
	}
	l.logger.Warn("finishing a compaction that was interrupted", "directory", l.dir.Path(), "startOffset", first, "endOffset", end)
	kept := map[string]bool{}
	var replaced []string
	for _, name := range names {
		if base, suffix, ok := segment.ParseName(name); ok && segment.IsFile(suffix) && base >= first && base < end {
			replaced = append(replaced, name)
		} else {
			kept[name] = true
		}
	}
	if err := l.fs.SyncDir(l.dir.Path()); err != nil { // after a kill, the .swap names may not be durable
		return nil, err
	}
	if err := l.removeFiles(replaced); err != nil {
		return nil, err
	}
	for _, group := range [][]string{logs, indexes} {
		if err := l.fs.SyncDir(l.dir.Path()); err != nil {
			return nil, err
		}
		for _, name := range group {
			to := strings.TrimSuffix(name, segment.SwapSuffix)
			if err := l.fs.Rename(l.Path(name), l.Path(to)); err != nil {
				return nil, err
			}
			kept[to] = true
		}
	}
	return slices.Sorted(maps.Keys(kept)), nil
}

func (l *List) removeFiles(names []string) error {
	for _, name := range names {
		if err := l.fs.Remove(l.Path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
