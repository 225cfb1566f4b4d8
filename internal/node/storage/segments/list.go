package segments

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// View is the list of segments at one moment, oldest first. The last one is active. A
// View is never empty and never changes.
type View []*segment.Segment

// List is the ordered list of segments of one log; see the package comment.
type List struct {
	// options returns the options for a segment that is opened or created now.
	options func() segment.Options
	fs      vfs.FS
	dir     *segment.Directory
	logger  *slog.Logger
	remove  func(*segment.Segment) error // see Start.RemoveReplaced
	// orphanBases are the base offsets of the indexes that the start has found without their segments.
	orphanBases []int64

	view atomic.Pointer[View]
	// syncingMore is set while a Sync has names or sealed segments to cover.
	syncingMore atomic.Bool
	// firstNames is set from the creation of a log at offset 0 until its names are durable. A start
	// can make such a log again from its tails alone.
	firstNames atomic.Bool

	// The owner's lock guards the fields below.

	// generation counts the calls of TruncateTo and RestartAt. After either of them, new
	// records get offsets that old records had.
	generation uint64
	// The next Sync makes these durable, and the active segment too.
	unsynced []*segment.Segment // sealed segments, oldest first
	newNames bool               // files were created, renamed or cut

	// cutUnsynced is set while a power cut may bring back a segment that TruncateTo removed.
	cutUnsynced bool

	// inherited is the active segment if a recovery has found nothing to settle, until syncInherited has run.
	inherited *segment.Segment

	// swapped is a segment that Replace has published under the suffix .swap, and replaced
	// are those whose place it took. CreateCleaned finishes what Replace left undone. These
	// two fields are guarded by the lock that the owner holds for both methods (see
	// Replace).
	swapped  *segment.Segment
	replaced []*segment.Segment
	// hasCompacted is set once CreateCleaned has fsynced the directory. The same lock guards it.
	hasCompacted bool

	// listedEnds has the End of the segments in the summary that the start has found, by base offset. The same lock guards it.
	listedEnds map[int64]int64

	// Recovery kept these, and Settle has to make them durable.
	unsettled      []unsettled
	unsettledNames bool
	aside          Aside // what recovery did not keep
}

// View returns the current segments.
func (l *List) View() View { return *l.view.Load() }

// Active returns the segment that is appended to.
func (l *List) Active() *segment.Segment {
	v := *l.view.Load()
	return v[len(v)-1]
}

// Path returns the path of a file in the partition directory.
func (l *List) Path(name string) string { return filepath.Join(l.dir.Path(), name) }

// Generation changes whenever records were truncated. A caller that read or fsynced
// without the owner's lock compares it afterwards: while it is the same, an offset still
// means the same record. The caller holds the owner's lock.
func (l *List) Generation() uint64 { return l.generation }

// publish makes v the list that readers see. The caller holds the owner's lock.
func (l *List) publish(v View) {
	v = slices.Clip(v)
	l.view.Store(&v)
}

// Read calls read with the current segments. If a segment was deleted while read used it,
// it calls read again with the new list. That works because segments leave the list
// before their files are removed.
func (l *List) Read(read func(View) error) error {
	for {
		v := l.view.Load()
		err := read(*v)
		if !Vanished(err) || l.view.Load() == v {
			return err
		}
	}
}

// Vanished reports whether err can mean that a segment was deleted while it was read.
func Vanished(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, filecache.ErrClosed)
}

// Floor returns the index of the last segment whose base offset is not above offset. If
// there is none, it returns 0.
func (v View) Floor(offset int64) int {
	return max(0, sort.Search(len(v), func(i int) bool { return v[i].BaseOffset() > offset })-1)
}

// Has reports whether a segment begins at offset.
func (v View) Has(offset int64) bool { return v[v.Floor(offset)].BaseOffset() == offset }

// EndOf returns the base offset of the segment after segment i, or logEnd if there is none.
func (v View) EndOf(i int, logEnd int64) int64 {
	if i+1 < len(v) {
		return v[i+1].BaseOffset()
	}
	return logEnd
}

// SizeBytes returns the total size of the .log files.
func (v View) SizeBytes() int64 {
	var n int64
	for _, s := range v {
		n += s.Size()
	}
	return n
}

// Close closes the files for good and writes nothing. The caller holds the owner's lock.
func (l *List) Close() {
	for _, s := range l.View() {
		s.Close()
	}
}

// Changed reports whether the list has changed since View returned v.
func (l *List) Changed(v View) bool {
	now := l.View()
	return len(now) != len(v) || &now[0] != &v[0]
}
