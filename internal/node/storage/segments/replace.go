package segments

import (
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/index"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Holds reports whether the segments of part still follow each other in the list.
func (l *List) Holds(part []*segment.Segment) bool {
	v := l.View()
	i := slices.Index(v, part[0])
	return i >= 0 && i+len(part) <= len(v) && slices.Equal(v[i:i+len(part)], part)
}

// CreateCleaned creates the segment that will replace old, with the suffix .cleaned. The
// owner holds the lock that Replace needs, but not mu.
func (l *List) CreateCleaned(old []*segment.Segment) (*segment.Segment, error) {
	// If a start finds a .cleaned file, it deletes the .swap files with the same or a higher
	// base offset, because it takes them for part of an unfinished compaction (undoSwap). So
	// the last replacement must have no .swap file left when the .cleaned file is created.
	if err := l.finishReplace(); err != nil {
		return nil, err
	}
	if !l.hasCompacted { // an earlier process may have been killed before the last fsync of its replacement
		if err := l.fs.SyncDir(l.dir.Path()); err != nil {
			return nil, err
		}
		l.hasCompacted = true
	}
	o := l.options()
	o.Suffix = segment.CleanedSuffix
	o.IndexBytes = indexBytesFor(View(old).SizeBytes(), &o)
	return segment.Create(old[0].BaseOffset(), o)
}

// indexBytesFor returns the size of the indexes for a segment that must take sizeBytes of records. They get an entry for
// each index.interval.bytes, and at most one for a batch. segment.index.bytes may be too small, if the topic's settings
// were lowered since the records were written.
func indexBytesFor(sizeBytes int64, o *segment.Options) int {
	bytesPerEntry := max(o.IndexIntervalBytes, record.HeaderSize)
	entries := int(sizeBytes/int64(bytesPerEntry)) + 2
	return max(o.IndexBytes, entries*index.TimeEntrySize)
}

// Replace puts fresh in the place of old, which are segments that follow each other, none
// of them active. fresh has the base offset of the first one, ends where the last one
// ends, is fsynced, and its files have the suffix .cleaned.
//
// # Why it is safe
//
// The old and the new segment have the same file names, readers may be using the old one,
// and the power may fail at any moment. So Replace takes these steps
// (UnifiedLog.replaceSegments):
//
//  1. fresh gets the suffix .swap. From now on there is no way back: after a crash, the
//     next start completes the replacement (sweep), and removes all segments with offsets
//     that fresh covers.
//  2. fresh is published. Readers open its files under whatever name they have.
//  3. The old segments are closed for good, and their files removed. A reader with the
//     old list that now opens such a file gets an error, and reads again with the new
//     list (Read). One that has the file open already, for example for sendfile, can go
//     on.
//  4. fresh loses the suffix. That must come last: without .swap nobody would remove an
//     old segment that a crash brings back.
//
// The directory is fsynced before steps 2 and 4, and at the end.
//
// # Errors and locks
//
// The owner holds a lock that keeps truncations, deletions and other replacements away,
// but not mu. Appends, which need mu, go on. After an error the list is unchanged if
// published is false. Otherwise memory and files may disagree.
func (l *List) Replace(mu sync.Locker, old []*segment.Segment, fresh *segment.Segment) (published bool, err error) {
	for _, s := range old { // even after an error, a crash may complete the replacement
		s.SetCleanedBytes(0)
	}
	fresh.SetCleanedBytes(fresh.Size())
	if err := fresh.Rename(segment.SwapSuffix); err != nil {
		return false, err
	}
	if err := l.fs.SyncDir(l.dir.Path()); err != nil {
		return false, err
	}
	mu.Lock()
	v := l.View()
	i := slices.Index(v, old[0])
	l.publish(slices.Concat(v[:i], View{fresh}, v[i+len(old):]))
	for _, s := range old {
		l.forget(s)
	}
	mu.Unlock()
	l.swapped, l.replaced = fresh, old
	if err := l.finishReplace(); err != nil && !vfs.IsShortage(err) { // after a shortage, CreateCleaned tries again
		return true, err
	}
	return true, nil
}

// finishReplace takes the last two steps of Replace, if they are still to be done.
func (l *List) finishReplace() error {
	if l.swapped == nil {
		return nil
	}
	if err := l.removeReplaced(); err != nil {
		return err
	}
	if err := l.fs.SyncDir(l.dir.Path()); err != nil {
		return err
	}
	if !l.swapped.Retired() {
		if err := l.swapped.Rename(""); err != nil {
			return err
		}
	}
	if err := l.fs.SyncDir(l.dir.Path()); err != nil {
		return err
	}
	l.swapped = nil // only now, because a power cut could bring the .swap file back
	return nil
}

// removeReplaced takes the third step of Replace, if a shortage has delayed it. It must come before the log end is
// lowered, because new segments then get the names of the replaced ones.
func (l *List) removeReplaced() error {
	for ; len(l.replaced) > 0; l.replaced = l.replaced[1:] {
		if err := l.remove(l.replaced[0]); err != nil {
			return err
		}
	}
	return nil
}
