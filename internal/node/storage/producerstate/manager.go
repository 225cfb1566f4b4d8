package producerstate

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// maxSnapshotBytes is the largest snapshot that we read: about 4.6 million producers with
// five batches each.
const maxSnapshotBytes = 1 << 30

// Options configure a Manager.
type Options struct {
	FS  vfs.FS
	Dir string // the partition directory
	// Names are the files in Dir. If it is nil, Open lists them.
	Names []string
	// ExpirationMs is producer.id.expiration.ms.
	ExpirationMs int64
	// OnCorrupt is called for each snapshot that fails its checksum. The file has been
	// removed, and its content is rebuilt from the log. May be nil.
	OnCorrupt func(path string, reason error)
}

// Manager is a State with snapshots in the partition directory. State makes the
// decisions; Manager reads and writes the files.
type Manager struct {
	*State
	o              Options
	snapshots      []int64 // offsets of the snapshot files, ascending
	lastSnapOffset int64
}

// Open lists the snapshots in the partition directory and removes unfinished files. A
// missing directory has no snapshots. The state stays empty until TruncateAndReload.
func Open(o Options) (*Manager, error) {
	if o.OnCorrupt == nil {
		o.OnCorrupt = func(string, error) {}
	}
	names := o.Names
	o.Names = nil // the manager must not keep them
	m := &Manager{State: NewState(), o: o}
	return m, m.list(names)
}

func (m *Manager) list(names []string) (err error) {
	if names == nil {
		if names, err = m.o.FS.List(m.o.Dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("list producer snapshots: %w", err)
		}
	}
	for _, name := range names {
		if offset, ok := ParseSnapshotName(name); ok {
			m.snapshots = append(m.snapshots, offset)
		} else if strings.HasSuffix(name, SnapshotSuffix+checkpoint.TempSuffix) {
			if err := m.remove(filepath.Join(m.o.Dir, name)); err != nil {
				return err
			}
		}
	}
	slices.Sort(m.snapshots)
	return nil
}

func (m *Manager) path(offset int64) string { return filepath.Join(m.o.Dir, SnapshotName(offset)) }

func (m *Manager) remove(path string) error {
	if err := m.o.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove producer snapshot: %w", err)
	}
	return nil
}

// SetExpirationMs changes producer.id.expiration.ms.
func (m *Manager) SetExpirationMs(ms int64) { m.o.ExpirationMs = ms }

// RemoveExpired forgets idle producers; see State.RemoveExpired.
func (m *Manager) RemoveExpired(nowMs int64) int {
	return m.State.RemoveExpired(nowMs, m.o.ExpirationMs)
}

// LatestSnapshot returns the offset of the newest snapshot.
func (m *Manager) LatestSnapshot() (offset int64, ok bool) {
	if len(m.snapshots) == 0 {
		return 0, false
	}
	return m.snapshots[len(m.snapshots)-1], true
}

// AddMissingUnlessExpired is AddMissing for entries that may be outdated: the log may have had later batches of an
// expired producer, and forgotten them. It removes no producer that the state has.
func (m *Manager) AddMissingUnlessExpired(entries []Entry, nowMs int64) {
	m.AddMissing(slices.DeleteFunc(slices.Clone(entries), func(e Entry) bool {
		_, known := m.producers.get(e.ProducerID)
		e.CurrentTxnFirstOffset = NoOffset // as AddMissing takes it
		return !known && expired(&e, nowMs, m.o.ExpirationMs)
	}))
}

// SnapshotOffsets returns the offsets of all snapshots, lowest first.
func (m *Manager) SnapshotOffsets() []int64 { return slices.Clone(m.snapshots) }

// ReadSnapshot returns the producers in the snapshot at offset. It needs no lock.
func (m *Manager) ReadSnapshot(offset int64) ([]Entry, error) {
	body, err := readSnapshot(m.o.FS, m.path(offset))
	if err != nil {
		return nil, err
	}
	return slices.AppendSeq([]Entry{}, body.all), nil
}

// TruncateAndReload adapts the state to a log that can be replayed from logStart to logEnd.
// It removes snapshots outside that range. One at logStart stays, because it has the producers
// of the deleted batches. Unless the state already ends at logEnd, it is loaded again from
// the newest valid snapshot. The caller must then replay the log from EndOffset on, which
// is logStart if no snapshot was usable.
func (m *Manager) TruncateAndReload(logStart, logEnd int64) error {
	for _, offset := range slices.Clone(m.snapshots) {
		if offset > logEnd || offset < logStart {
			if err := m.RemoveSnapshot(offset); err != nil {
				return err
			}
		}
	}
	if logEnd == m.EndOffset() {
		m.OnLogStartOffset(logStart)
		return nil
	}
	m.clear()
	return m.loadLatest(logStart)
}

// loadLatest loads the newest valid snapshot. Unlike Kafka it keeps the producers that seem to have expired, because
// nobody has confirmed the clock at a start. They are left to RemoveExpired.
func (m *Manager) loadLatest(logStart int64) error {
	for {
		offset, ok := m.LatestSnapshot()
		if !ok {
			m.lastSnapOffset = logStart
			m.SetEndOffset(logStart)
			return nil
		}
		body, err := readSnapshot(m.o.FS, m.path(offset))
		switch {
		case err == nil:
			for e := range body.all {
				m.load(e)
			}
			m.lastSnapOffset = offset
			m.SetEndOffset(offset)
			return nil
		case errors.Is(err, checkpoint.ErrCorrupt), errors.Is(err, fs.ErrNotExist):
			m.o.OnCorrupt(m.path(offset), err)
			if err := m.RemoveSnapshot(offset); err != nil {
				return err
			}
		default:
			return err
		}
	}
}

func readSnapshot(fs vfs.FS, path string) (snapshotBody, error) {
	b, err := checkpoint.ReadFile(fs, path, maxSnapshotBytes)
	if err != nil {
		return nil, err
	}
	return checkSnapshot(b)
}

// TruncateFullyAndStartAt clears the state, removes all snapshots, and continues at
// offset.
func (m *Manager) TruncateFullyAndStartAt(offset int64) error {
	m.clear()
	m.lastSnapOffset = 0
	m.SetEndOffset(offset)
	for _, s := range slices.Clone(m.snapshots) {
		if err := m.RemoveSnapshot(s); err != nil {
			return err
		}
	}
	return nil
}

// OnLogStartOffset adapts the state after the log start was raised. Producers stay:
// although their batches may be gone, their last sequence numbers still count.
func (m *Manager) OnLogStartOffset(logStart int64) {
	m.OnHighWatermark(logStart)
	if m.EndOffset() < logStart {
		m.SetEndOffset(logStart)
	}
	m.lastSnapOffset = logStart
	if offset, ok := m.LatestSnapshot(); ok {
		m.lastSnapOffset = offset
	}
}

// Snapshot is the state at Offset, ready to be written to a file.
type Snapshot struct {
	Offset    int64
	producers Producers
	fs        vfs.FS
	path      string
}

// Capture returns the state at EndOffset. ok is false if the last snapshot already covers
// it. Capture copies no entry, and needs the log's lock. Write needs no lock. Then
// call Keep, with the lock, to register the file.
func (m *Manager) Capture() (Snapshot, bool) {
	offset := m.EndOffset()
	return Snapshot{Offset: offset, producers: m.Producers(), fs: m.o.FS, path: m.path(offset)}, offset > m.lastSnapOffset
}

// Write writes the file without an fsync. A power cut may lose or damage it; the next
// start then uses an older snapshot.
func (s Snapshot) Write() error {
	if err := checkpoint.WriteFileNoSync(s.fs, s.path, encodeSnapshot(s.producers.byID.all)); err != nil {
		return fmt.Errorf("producer snapshot: %w", err)
	}
	return nil
}

// WriteDurably writes and fsyncs a snapshot with the given producers, and returns it for Keep. It needs no lock.
func (m *Manager) WriteDurably(offset int64, entries []Entry) (Snapshot, error) {
	if err := checkpoint.WriteFile(m.o.FS, m.path(offset), EncodeSnapshot(entries)); err != nil {
		return Snapshot{}, fmt.Errorf("producer snapshot: %w", err)
	}
	return Snapshot{Offset: offset}, nil
}

// Keep adds a written snapshot to the manager's list.
func (m *Manager) Keep(s Snapshot) {
	if i, found := slices.BinarySearch(m.snapshots, s.Offset); !found {
		m.snapshots = slices.Insert(m.snapshots, i, s.Offset)
	}
	m.lastSnapOffset = max(m.lastSnapOffset, s.Offset)
}

// TakeSnapshot runs Capture, Write and Keep. taken is false if nothing was appended since
// the last snapshot.
func (m *Manager) TakeSnapshot() (offset int64, taken bool, err error) {
	s, ok := m.Capture()
	if !ok {
		return m.lastSnapOffset, false, nil
	}
	if err := s.Write(); err != nil {
		return s.Offset, false, err
	}
	m.Keep(s)
	return s.Offset, true, nil
}

// RemoveStraySnapshots removes the snapshots that are not at the start of a segment. It
// keeps the newest one if that lies above all segment starts, because a clean shutdown
// writes one there.
func (m *Manager) RemoveStraySnapshots(segmentBaseOffsets []int64) error {
	bases := slices.Sorted(slices.Values(segmentBaseOffsets))
	newestBase := int64(-1)
	if len(bases) > 0 {
		newestBase = bases[len(bases)-1]
	}
	newest, _ := m.LatestSnapshot()
	for _, s := range slices.Clone(m.snapshots) {
		if _, ok := slices.BinarySearch(bases, s); ok || (s == newest && s > newestBase) {
			continue
		}
		if err := m.RemoveSnapshot(s); err != nil {
			return err
		}
	}
	return nil
}

// RemoveSnapshotsBelow removes the snapshots below offset, and reports whether there were
// any.
func (m *Manager) RemoveSnapshotsBelow(offset int64) (removed bool, err error) {
	for len(m.snapshots) > 0 && m.snapshots[0] < offset {
		if err := m.RemoveSnapshot(m.snapshots[0]); err != nil {
			return removed, err
		}
		removed = true
	}
	return removed, nil
}

// RemoveSnapshot removes the snapshot at offset, if there is one.
func (m *Manager) RemoveSnapshot(offset int64) error {
	i, found := slices.BinarySearch(m.snapshots, offset)
	if !found {
		return nil
	}
	m.snapshots = slices.Delete(m.snapshots, i, i+1)
	return m.remove(m.path(offset))
}
