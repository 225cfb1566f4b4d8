package segments

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Unsynced is what an fsync has to cover: the names in the partition directory, the
// sealed segments and the active one.
type Unsynced struct {
	names  bool
	sealed []*segment.Segment
	active *segment.Segment
}

// TakeUnsynced returns what has to be fsynced to make the log durable up to its current
// end. Pass it to Sync without the lock, so that appends can go on. If Sync fails, give it
// back with PutBack. The caller holds the owner's lock.
func (l *List) TakeUnsynced() Unsynced {
	u := Unsynced{names: l.newNames || l.firstNames.Load(), sealed: l.unsynced, active: l.Active()}
	l.syncingMore.Store(l.newNames || len(u.sealed) > 0)
	l.newNames, l.unsynced = false, nil
	return u
}

// PutBack returns the work of a failed Sync, for the next one. The caller holds the
// owner's lock.
func (l *List) PutBack(u Unsynced) {
	l.newNames = l.newNames || u.names
	l.unsynced = append(u.sealed, l.unsynced...)
}

// NextToDisk returns the oldest segment that waits for its fsync, or the active one. A newer one must
// not reach the disk first: after a power cut, its batches would have to be set aside.
func (l *List) NextToDisk() *segment.Segment {
	v := l.View()
	i := len(v) - 1
	for i > 0 && v[i-1].Unsynced() {
		i--
	}
	return v[i]
}

// UnwrittenBytes returns about how much an fsync would write.
func (l *List) UnwrittenBytes() (sizeBytes int64) {
	v := l.View()
	for i := len(v) - 1; i >= 0 && (i == len(v)-1 || v[i].Unsynced()); i-- {
		sizeBytes += max(0, v[i].UnwrittenBytes())
	}
	return sizeBytes
}

// WriteStep is that of NextToDisk. It fsyncs the records of a sealed segment before it goes on with the next. It counts
// as a Sync, of which only one may run at a time.
func (l *List) WriteStep(maxBytes int64) (int64, error) {
	for {
		s := l.NextToDisk()
		writtenBytes, err := s.WriteStep(maxBytes)
		if err != nil || writtenBytes > 0 || s == l.Active() {
			return writtenBytes, err
		}
		if err := s.SyncRecords(); err != nil {
			return 0, err
		}
	}
}

// SyncRecords fsyncs only the .log files, so that they need not stay open. Sync is still due.
func (u Unsynced) SyncRecords() error {
	for _, s := range u.sealed {
		if err := s.SyncRecords(); err != nil {
			return err
		}
	}
	return u.active.SyncRecords()
}

// Sync fsyncs the names first, and then the segments from the oldest to the newest. Only
// one Sync or truncation may run at a time.
func (l *List) Sync(u Unsynced) error {
	if u.names {
		if err := l.fs.SyncDir(l.dir.Path()); err != nil {
			return err
		}
	}
	for _, s := range u.sealed {
		if err := s.Sync(); err != nil {
			return err
		}
	}
	if err := u.active.Sync(); err != nil {
		return err
	}
	// A segment that retention has taken meanwhile was not fsynced. If a power cut brought it
	// back without its end, recovery would delete the segments after it.
	if u.active.Retired() || slices.ContainsFunc(u.sealed, (*segment.Segment).Retired) {
		if err := l.fs.SyncDir(l.dir.Path()); err != nil {
			return err
		}
	}
	l.firstNames.Store(false)
	l.syncingMore.Store(false)
	return nil
}

// OnlyTailUnsynced reports whether a start can restore the log from copies of the last batches of the
// active segment. All else is durable then, or the log is new. The caller holds the owner's lock.
func (l *List) OnlyTailUnsynced() bool {
	return !l.newNames && !l.syncingMore.Load() && len(l.unsynced) == 0
}

// NamesUnsynced reports whether a power cut may undo a change of the partition directory. The
// caller holds the owner's lock.
func (l *List) NamesUnsynced() bool {
	return l.newNames || l.syncingMore.Load() || l.firstNames.Load()
}

// NamesChanged notes that a file was created in the partition directory, so that the next
// Sync makes its name durable. The caller holds the owner's lock.
func (l *List) NamesChanged() { l.newNames = true }

// syncInherited comes before the first append, roll or clean stop of a log that a recovery has found at its recovery
// point. The last process may have truncated the log to there, and ended before the fsync. A power cut could then bring
// the old records back behind new ones. An fsync of every idle log would slow the start down, so it waits until here.
// The caller holds the owner's lock.
func (l *List) syncInherited() error {
	if l.inherited != l.Active() { // or a truncation has replaced it, with fsyncs of its own
		return nil
	}
	if err := l.SyncNames(); err != nil {
		return err
	}
	if err := l.inherited.SyncInherited(); err != nil {
		return err
	}
	l.inherited = nil
	return nil
}

// Finish prepares the active segment for a clean stop: it cuts off what a failed write
// has left and writes the indexes. Sync and Close follow. The caller holds the owner's
// lock.
func (l *List) Finish() error {
	if err := l.syncInherited(); err != nil {
		return err
	}
	active := l.Active()
	if active.Torn() {
		if err := active.Repair(); err != nil {
			return fmt.Errorf("%w: %w", segment.ErrTorn, err)
		}
	}
	return active.Trim()
}

// SyncAborted fsyncs the transaction indexes that need it, and their names.
func (l *List) SyncAborted() error {
	names := false
	for _, s := range l.View() {
		synced, err := s.SyncAborted()
		if err != nil {
			return err
		}
		names = names || synced
	}
	if !names {
		return nil
	}
	return l.fs.SyncDir(l.dir.Path())
}
