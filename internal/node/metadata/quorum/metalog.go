package quorum

import (
	"fmt"
	"sort"
	"sync"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// scanBytes is the read size when scanning batches.
	scanBytes = 1 << 20
	// tailBytes and tailEntries bound the newest entries kept in memory. They spare raft
	// from reading back what it has just written.
	tailBytes   = 1 << 20
	tailEntries = 512
)

// point is a position in the log just after a batch: the batch's raft index, the offset
// after its last record, and its epoch.
type point struct {
	index uint64
	end   int64
	epoch int32
}

// entryMeta describes one batch in metaLog.entries.
type entryMeta struct {
	end   int64 // offset after the last record
	epoch int32
	size  int32
	idle  bool // see isIdle
}

// metaLog implements raft's Storage with the batches on disk.
//
// Raft counts batches and Kafka counts records. One raft entry is one batch: it takes one
// index, and one offset for each of its records. So an index cannot be computed from an
// offset, and metaLog keeps the end offset of every batch in entries:
//
//	raft index       7 (base)     8            9         10
//	offsets          ... 19       20 to 24     25        26 to 31
//	end              20           25           26        32
//	                              entries[0]   [1]       [2]
//
// base is the batch before the first one in entries. Everything up to base is covered by
// a snapshot, and raft cannot ask for it any more. After a start, base is the newest
// snapshot. Its raft index cannot be counted when older batches are deleted already, so
// it is stored in raft-index-checkpoint with every snapshot. The scan of a start covers
// only what follows base.
//
// The term of an entry is the leader epoch of its batch. Nothing else of raft is stored
// with a batch, so a follower's log has the same bytes as the leader's.
//
// Invariants: entries has no gaps. Ends increase, and epochs never decrease. The last end
// is the end offset of the store. tail holds the newest entries with their data and ends
// with the last entry.
type metaLog struct {
	store *store

	mu        sync.Mutex
	base      point
	snapshot  point // newest snapshot; base.index <= snapshot.index
	entries   []entryMeta
	tail      []*raftpb.Entry
	tailBytes int
	hardState *raftpb.HardState
	confState *raftpb.ConfState
}

// openMetaLog scans the batches that follow base. It calls onControl with every control
// batch and its index, so that the caller learns the voters.
func openMetaLog(store *store, base point, onControl func(uint64, record.Batch) error) (*metaLog, error) {
	l := &metaLog{store: store, base: base, snapshot: base, confState: &raftpb.ConfState{}}
	offset := base.end
	for offset < store.EndOffset() {
		data, err := store.Read(offset, scanBytes)
		if err != nil {
			return nil, fmt.Errorf("quorum: scan the log at offset %d: %w", offset, err)
		}
		next := offset
		for b, err := range record.Batches(data) {
			if err != nil {
				return nil, fmt.Errorf("quorum: scan the log at offset %d: %w", next, err)
			}
			if b.BaseOffset() != next {
				return nil, fmt.Errorf("quorum: batch at offset %d where %d is expected", b.BaseOffset(), next)
			}
			l.entries = append(l.entries, metaOf(b))
			next = b.NextOffset()
			if !b.IsControl() {
				continue
			}
			if err := onControl(l.lastIndexLocked(), b); err != nil {
				return nil, err
			}
		}
		if next == offset {
			return nil, fmt.Errorf("quorum: no batch at offset %d, the log ends at %d", offset, store.EndOffset())
		}
		offset = next
	}
	return l, nil
}

func metaOf(b record.Batch) entryMeta {
	return entryMeta{end: b.NextOffset(), epoch: b.PartitionLeaderEpoch(), size: int32(len(b)), idle: isIdle(b)}
}

// last returns the position after the newest batch.
func (l *metaLog) last() point {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pointAt(l.lastIndexLocked())
}

func (l *metaLog) lastIndexLocked() uint64 { return l.base.index + uint64(len(l.entries)) }

// pointAt requires base.index <= index <= last index.
func (l *metaLog) pointAt(index uint64) point {
	if index == l.base.index {
		return l.base
	}
	e := l.entries[index-l.base.index-1]
	return point{index, e.end, e.epoch}
}

// nearest returns the position after the batch at index. An index outside the known range
// counts as the nearest known one.
func (l *metaLog) nearest(index uint64) point {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pointAt(min(max(index, l.base.index), l.lastIndexLocked()))
}

func (l *metaLog) endOf(index uint64) int64 { return l.nearest(index).end }

// lastChange returns the last batch with an index from first to last that is not idle, if there is one.
func (l *metaLog) lastChange(first, last uint64) (point, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := min(last, l.lastIndexLocked()); i >= first && i > l.base.index; i-- {
		if !l.entries[i-l.base.index-1].idle {
			return l.pointAt(i), true
		}
	}
	return point{}, false
}

// changedEnd returns the end of the last of some entries that is not idle, or 0. They are in the log.
func (l *metaLog) changedEnd(ents []*raftpb.Entry) int64 {
	if len(ents) == 0 {
		return 0
	}
	p, _ := l.lastChange(ents[0].GetIndex(), ents[len(ents)-1].GetIndex())
	return p.end
}

// savedTerm returns the term that is on disk.
func (l *metaLog) savedTerm() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hardState.GetTerm()
}

// boundary returns the batch that ends exactly at offset, if there is one.
func (l *metaLog) boundary(offset int64) (point, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset == l.base.end {
		return l.base, true
	}
	i := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].end >= offset })
	if i == len(l.entries) || l.entries[i].end != offset {
		return point{}, false
	}
	return l.pointAt(l.base.index + uint64(i) + 1), true
}

// append writes entries, each of which is one whole batch. If the log already has entries
// from the first index on, raft has replaced them and they are truncated first. append
// does not fsync.
func (l *metaLog) append(ents []*raftpb.Entry) error {
	first := ents[0].GetIndex()
	l.mu.Lock()
	lastIndex := l.lastIndexLocked()
	ok := first > l.base.index && first <= lastIndex+1
	var prev point
	if ok {
		prev = l.pointAt(first - 1)
	}
	l.mu.Unlock()
	if !ok {
		return fmt.Errorf("quorum: entry %d does not follow the log [%d, %d]", first, l.base.index, lastIndex)
	}
	if first <= lastIndex {
		if err := l.truncate(prev); err != nil {
			return err
		}
	}
	data, metas, err := joinEntries(ents, prev)
	if err != nil {
		return err
	}
	if err := l.store.Append(data); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = append(l.entries, metas...)
	l.extendTail(ents)
	return nil
}

// joinEntries concatenates the batches of entries, after checking that they continue the
// log at prev.
func joinEntries(ents []*raftpb.Entry, prev point) ([]byte, []entryMeta, error) {
	metas := make([]entryMeta, 0, len(ents))
	var data []byte
	for _, e := range ents {
		b, err := record.Parse(e.GetData())
		if err == nil && len(b) != len(e.GetData()) {
			err = record.ErrCorrupt
		}
		if err == nil {
			err = b.Verify()
		}
		if err != nil {
			return nil, nil, fmt.Errorf("quorum: entry %d is not one batch: %w", e.GetIndex(), err)
		}
		if b.BaseOffset() != prev.end || uint64(b.PartitionLeaderEpoch()) != e.GetTerm() {
			return nil, nil, fmt.Errorf("quorum: entry %d (term %d) holds the batch at offset %d, epoch %d; offset %d is next",
				e.GetIndex(), e.GetTerm(), b.BaseOffset(), b.PartitionLeaderEpoch(), prev.end)
		}
		m := metaOf(b)
		metas = append(metas, m)
		prev = point{e.GetIndex(), m.end, m.epoch}
		if len(ents) == 1 {
			return b, metas, nil
		}
		data = append(data, b...)
	}
	return data, metas, nil
}

// truncate durably removes the entries after p.
func (l *metaLog) truncate(p point) error {
	if err := l.store.TruncateTo(p.end); err != nil {
		return err
	}
	index := p.index + 1
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = l.entries[:index-l.base.index-1]
	for n := len(l.tail); n > 0 && l.tail[n-1].GetIndex() >= index; n-- {
		l.tailBytes -= len(l.tail[n-1].GetData())
		l.tail = l.tail[:n-1]
	}
	return nil
}

func (l *metaLog) extendTail(ents []*raftpb.Entry) {
	for _, e := range ents {
		l.tail = append(l.tail, e)
		l.tailBytes += len(e.GetData())
	}
	drop := 0
	for len(l.tail)-drop > 1 && (l.tailBytes > tailBytes || len(l.tail)-drop > tailEntries) {
		l.tailBytes -= len(l.tail[drop].GetData())
		l.tail[drop] = nil
		drop++
	}
	if drop > 0 {
		l.tail = append(make([]*raftpb.Entry, 0, len(l.tail)-drop+64), l.tail[drop:]...)
	}
}

// reset empties the log and makes it start after a snapshot that is ahead of it.
func (l *metaLog) reset(p point) error {
	if err := l.store.ResetTo(p.end); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.base, l.snapshot = p, p
	l.entries, l.tail, l.tailBytes = nil, nil, 0
	return nil
}

// compact records a newer snapshot and removes the batches up to keepFrom from memory.
// keepFrom is at most the snapshot. The batches stay on disk until retention deletes
// them.
func (l *metaLog) compact(snapshot, keepFrom point) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if snapshot.index > l.snapshot.index {
		l.snapshot = snapshot
	}
	if keepFrom.index <= l.base.index {
		return
	}
	l.entries = append([]entryMeta(nil), l.entries[keepFrom.index-l.base.index:]...)
	l.base = keepFrom
}

// InitialState implements raft.Storage.
func (l *metaLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hardState, l.confState, nil
}

// FirstIndex implements raft.Storage.
func (l *metaLog) FirstIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.base.index + 1, nil
}

// LastIndex implements raft.Storage.
func (l *metaLog) LastIndex() (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastIndexLocked(), nil
}

// Term implements raft.Storage.
func (l *metaLog) Term(index uint64) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if index < l.base.index {
		return 0, raft.ErrCompacted
	}
	if index > l.lastIndexLocked() {
		return 0, raft.ErrUnavailable
	}
	return uint64(l.pointAt(index).epoch), nil
}

// Entries implements raft.Storage. It reads entries older than tail from disk.
func (l *metaLog) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	l.mu.Lock()
	if lo <= l.base.index {
		l.mu.Unlock()
		return nil, raft.ErrCompacted
	}
	if hi > l.lastIndexLocked()+1 {
		l.mu.Unlock()
		return nil, raft.ErrUnavailable
	}
	if len(l.tail) > 0 && lo >= l.tail[0].GetIndex() {
		at := lo - l.tail[0].GetIndex()
		out := limitEntries(l.tail[at:at+hi-lo], maxSize)
		l.mu.Unlock()
		return out, nil
	}
	from := l.pointAt(lo - 1)
	l.mu.Unlock()
	return l.readEntries(from, hi, maxSize)
}

// limitEntries copies the longest prefix of at most maxSize bytes, but at least one
// entry.
func limitEntries(ents []*raftpb.Entry, maxSize uint64) []*raftpb.Entry {
	var size uint64
	for i, e := range ents {
		size += uint64(len(e.GetData()))
		if i > 0 && size > maxSize {
			ents = ents[:i]
			break
		}
	}
	return append([]*raftpb.Entry(nil), ents...)
}

func (l *metaLog) readEntries(from point, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	var out []*raftpb.Entry
	var size uint64
	index, offset := from.index+1, from.end
	for index < hi {
		data, err := l.store.Read(offset, int(min(maxSize, scanBytes)))
		if err != nil {
			return nil, err
		}
		if len(data) == 0 {
			return nil, fmt.Errorf("quorum: nothing at offset %d (entry %d)", offset, index)
		}
		for b, err := range record.Batches(data) {
			if err != nil {
				return nil, fmt.Errorf("quorum: entry %d at offset %d: %w", index, offset, err)
			}
			size += uint64(len(b))
			if index >= hi || len(out) > 0 && size > maxSize {
				return out, nil
			}
			i, term := index, uint64(b.PartitionLeaderEpoch())
			out = append(out, &raftpb.Entry{Index: &i, Term: &term, Data: b})
			index, offset = index+1, b.NextOffset()
		}
	}
	return out, nil
}

// Snapshot implements raft.Storage. The data is only the snapshot's name. The receiver
// downloads the file with FetchSnapshot.
func (l *metaLog) Snapshot() (*raftpb.Snapshot, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	index, term := l.snapshot.index, uint64(l.snapshot.epoch)
	return &raftpb.Snapshot{
		Data: appendSnapshotID(nil, SnapshotID{l.snapshot.end, l.snapshot.epoch}),
		Metadata: &raftpb.SnapshotMetadata{
			ConfState: l.confState, Index: &index, Term: &term,
		},
	}, nil
}

var _ raft.Storage = (*metaLog)(nil)
