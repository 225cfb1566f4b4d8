package index

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sort"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
)

// Txn is the .txnindex of one segment (TransactionIndex.java). The first aborted
// transaction creates the file; most segments have none. Entries are read when they are
// needed, and not kept in memory.
type Txn struct {
	slot   filecache.Slot
	base   int64
	loaded bool
	none   bool // no file, or an empty one
	size   int64
	last   int64 // last offset of the newest entry
}

// Init connects the index to its file.
func (x *Txn) Init(fc *filecache.Cache, name filecache.Namer, kind uint8, base int64) {
	x.slot.Init(fc, name, kind)
	x.base = base
}

// Create starts an empty index without a file.
func (x *Txn) Create() { x.loaded, x.none, x.size, x.last = true, true, 0, -1 }

// NoteMissing says that there is no file; see filecache.Slot.NoteMissing.
func (x *Txn) NoteMissing() { x.slot.NoteMissing() }

// Load reads and checks the file. Without a file the index is empty.
func (x *Txn) Load() error {
	x.Create()
	h, err := x.slot.Acquire(false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	x.loaded = false
	if err != nil {
		return err
	}
	defer h.Release()
	entries, err := x.read(h)
	if err != nil {
		return err
	}
	x.loaded = true
	x.size = int64(len(entries)) * TxnEntrySize
	x.none = len(entries) == 0
	if !x.none {
		x.last = entries[len(entries)-1].LastOffset
	}
	return nil
}

// maxTxnIndexBytes is the largest file that we read: 3 million entries.
const maxTxnIndexBytes = 100 << 20

func (x *Txn) read(h *filecache.Handle) ([]AbortedTxn, error) {
	size, err := h.Size()
	if err != nil {
		return nil, err
	}
	if size > maxTxnIndexBytes {
		return nil, fmt.Errorf("%w: %s has %d bytes", ErrCorrupt, h.Name(), size)
	}
	b := make([]byte, size)
	n, err := h.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return DecodeTxnEntries(b[:n], x.base)
}

// Reserve creates the file and allocates disk space for n more entries. The file stays open until
// the caller calls release, which it must do after an error too.
func (x *Txn) Reserve(n int) (release func(), err error) {
	if !x.loaded {
		if err := x.Load(); err != nil {
			return func() {}, err
		}
	}
	h, err := x.slot.Acquire(true)
	if err != nil {
		return func() {}, err
	}
	return h.Release, h.Reserve(x.size, x.size+int64(n)*TxnEntrySize)
}

// Append writes a transaction whose abort marker was just appended to the log.
func (x *Txn) Append(t AbortedTxn) error {
	if !x.loaded {
		if err := x.Load(); err != nil {
			return err
		}
	}
	if t.LastOffset <= x.last {
		return fmt.Errorf("aborted transaction ends at %d, not above %d", t.LastOffset, x.last)
	}
	h, err := x.slot.Acquire(true)
	if err != nil {
		return err
	}
	defer h.Release()
	var buf [TxnEntrySize]byte
	if _, err := h.WriteAt(AppendTxnEntry(buf[:0], t), x.size); err != nil {
		return err
	}
	x.size += TxnEntrySize
	x.last, x.none = t.LastOffset, false
	return nil
}

// All returns all entries, ordered by the offset of the marker.
func (x *Txn) All() ([]AbortedTxn, error) {
	if x.loaded && x.none {
		return nil, nil
	}
	h, err := x.slot.Acquire(false)
	if errors.Is(err, fs.ErrNotExist) {
		x.Create()
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer h.Release()
	return x.read(h)
}

// Loaded reports whether the index has checked its file.
func (x *Txn) Loaded() bool { return x.loaded }

// collectEntries is how many entries Collect reads at once.
const collectEntries = 128

// Collect appends to dst the transactions that overlap [from, upper). complete means that
// no later segment has another one. Every fetch with read_committed calls it, so it reads only the
// part of the file that matters. Once the index is loaded, Collect changes nothing.
func (x *Txn) Collect(dst []AbortedTxn, from, upper int64) (_ []AbortedTxn, complete bool, err error) {
	if last, err := x.LastOffset(); err != nil || x.none || last < from {
		return dst, false, err
	}
	h, err := x.slot.Acquire(false)
	if err != nil {
		return dst, false, err
	}
	defer h.Release()
	count := int(x.size / TxnEntrySize)
	// An entry that cannot be read counts as a hit, so the search never ends too far on.
	first := sort.Search(count, func(i int) bool {
		e, err := x.readEntries(h, i, 1)
		return err != nil || e[0].LastOffset >= from
	})
	for ; first < count; first += collectEntries {
		entries, err := x.readEntries(h, first, min(collectEntries, count-first))
		if err != nil {
			return dst, false, err
		}
		for _, t := range entries {
			if t.LastOffset >= from && t.FirstOffset < upper {
				dst = append(dst, t)
			}
			if t.LastStableOffset >= upper {
				return dst, true, nil
			}
		}
	}
	return dst, false, nil
}

func (x *Txn) readEntries(h *filecache.Handle, first, n int) ([]AbortedTxn, error) {
	b := make([]byte, n*TxnEntrySize)
	if got, err := h.ReadAt(b, int64(first)*TxnEntrySize); got < len(b) {
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%w: %s has become shorter", ErrCorrupt, h.Name())
		}
		return nil, err
	}
	return DecodeTxnEntries(b, x.base)
}

// TruncateTo removes the transactions that end at or above offset.
func (x *Txn) TruncateTo(offset int64) error {
	entries, err := x.All()
	if err != nil {
		return err
	}
	keep, last := 0, int64(-1)
	for keep < len(entries) && entries[keep].LastOffset < offset {
		last = entries[keep].LastOffset
		keep++
	}
	if keep == len(entries) {
		return nil
	}
	return x.cut(keep, last)
}

// Recover is like TruncateTo, and also removes everything from the first corrupt entry on.
// After a power cut, that is what was not fsynced. Replaying the log adds it again.
func (x *Txn) Recover(offset int64) error {
	entries, err := x.All()
	if err == nil || !errors.Is(err, ErrCorrupt) {
		return x.TruncateTo(offset)
	}
	last := int64(-1)
	if len(entries) > 0 {
		last = entries[len(entries)-1].LastOffset
	}
	if err := x.cut(len(entries), last); err != nil {
		return err
	}
	return x.TruncateTo(offset)
}

func (x *Txn) cut(keep int, last int64) error {
	h, err := x.slot.Acquire(false)
	if err != nil {
		return err
	}
	defer h.Release()
	if err := h.Truncate(int64(keep) * TxnEntrySize); err != nil {
		return err
	}
	x.loaded, x.none, x.size, x.last = true, keep == 0, int64(keep)*TxnEntrySize, last
	return nil
}

// Replace writes entries over those in the file. It does not empty the file first, because
// after an error an empty index would pass for a correct one.
func (x *Txn) Replace(entries []AbortedTxn) error {
	h, err := x.slot.Acquire(true)
	if err != nil {
		return err
	}
	defer h.Release()
	var b []byte
	last := int64(-1)
	for _, t := range entries {
		b, last = AppendTxnEntry(b, t), t.LastOffset
	}
	if _, err := h.WriteAt(b, 0); err != nil {
		return err
	}
	return x.cut(len(entries), last)
}

// WriteAgain writes the entries that are in the file again, for a Sync that must not rely on
// an earlier process (segment.Segment.Settle).
func (x *Txn) WriteAgain() error {
	entries, err := x.All()
	if err != nil || len(entries) == 0 {
		return err
	}
	return x.Replace(entries)
}

// Sync fsyncs the file if there is one. It needs no lock.
func (x *Txn) Sync() error {
	h, err := x.slot.Acquire(false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.Release()
	return h.Sync()
}

// Close closes the file for good.
func (x *Txn) Close() { x.slot.Close() }

// LastOffset returns the last offset of the newest entry, or -1 if there is none.
func (x *Txn) LastOffset() (int64, error) {
	if !x.loaded {
		if err := x.Load(); err != nil {
			return -1, err
		}
	}
	return x.last, nil
}
