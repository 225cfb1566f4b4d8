package index

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
)

var (
	byTime       = field{0, 8}
	byTimeOffset = field{8, 4}
)

// Time is the .timeindex of one segment (TimeIndex.java).
type Time struct {
	c    core
	last TimeEntry
}

// Init connects the index to its file. maxBytes is segment.index.bytes.
func (x *Time) Init(fc *filecache.Cache, name filecache.Namer, kind uint8, base int64, maxBytes int) {
	x.c.init(fc, name, kind, base, maxBytes, TimeEntrySize)
	x.last = TimeEntry{TimestampMs: -1, Offset: base}
}

// Create starts an empty index. The file is created with the first entries.
func (x *Time) Create() {
	x.last = TimeEntry{TimestampMs: -1, Offset: x.c.base}
	x.c.create()
}

// NoteMissing says that there is no file; see filecache.Slot.NoteMissing.
func (x *Time) NoteMissing() { x.c.slot.NoteMissing() }

// Load opens an existing file; see Offset.Load.
func (x *Time) Load() error {
	trimmed, err := x.c.load()
	if err != nil {
		return err
	}
	if !trimmed {
		return x.Adopt(math.MaxInt64)
	}
	return x.setLast()
}

// Adopt keeps the entries at the start of the file that grow and have offsets below
// offsetLimit.
func (x *Time) Adopt(offsetLimit int64) error {
	err := x.c.adopt(func(b []byte) int { return validTimes(b, x.c.base, offsetLimit) })
	if err != nil {
		return err
	}
	return x.setLast()
}

func (x *Time) setLast() error {
	x.last = TimeEntry{TimestampMs: -1, Offset: x.c.base}
	if x.c.n == 0 {
		return nil
	}
	var b [TimeEntrySize]byte
	if err := x.c.entry(x.c.n-1, b[:]); err != nil {
		return err
	}
	x.last = decodeTime(b[:], x.c.base)
	if x.last.Offset < x.c.base || x.last.TimestampMs < 0 {
		return ErrCorrupt
	}
	return nil
}

// Append adds an entry if its timestamp is above the last one. With force it also adds
// one to a full index: room for the last entry of a rolled segment is always kept.
func (x *Time) Append(e TimeEntry, force bool) error {
	if e.TimestampMs <= x.last.TimestampMs || e.Offset < x.last.Offset || x.Full() && !force || x.c.backlog() {
		return nil
	}
	var buf [TimeEntrySize]byte
	b, err := AppendTimeEntry(buf[:0], x.c.base, e)
	if err != nil {
		return err
	}
	x.last = e
	return x.c.push(b)
}

// Lookup returns the last entry whose timestamp is at most ts, or (-1, base) and false if
// there is none.
func (x *Time) Lookup(ts int64) (TimeEntry, bool, error) {
	if x.c.n > 0 && ts >= x.last.TimestampMs {
		return x.last, true, nil
	}
	var b [TimeEntrySize]byte
	i, err := x.c.search(byTime, ts, noGuess, b[:])
	if err != nil || i < 0 {
		return TimeEntry{TimestampMs: -1, Offset: x.c.base}, false, err
	}
	return decodeTime(b[:], x.c.base), true, nil
}

// TruncateTo removes the entries at and above offset.
func (x *Time) TruncateTo(offset int64) error {
	var b [TimeEntrySize]byte
	i, err := x.c.search(byTimeOffset, min(offset-1-x.c.base, math.MaxInt32), noGuess, b[:])
	if err != nil {
		return err
	}
	if err := x.c.cut(i + 1); err != nil {
		return err
	}
	return x.setLast()
}

// Last returns the newest entry, or (-1, base) and false if there is none.
func (x *Time) Last() (TimeEntry, bool) { return x.last, x.c.n > 0 }

// Full reports whether the only room left is for the last entry of a rolled segment.
func (x *Time) Full() bool { return (x.c.n+2)*TimeEntrySize > x.c.maxBytes }

// Entries returns the number of entries.
func (x *Time) Entries() int { return x.c.n }

// Flush writes the entries that are only in memory.
func (x *Time) Flush() error { return x.c.flush() }

// Seal writes all entries and trims the file. With must, it creates a missing file.
func (x *Time) Seal(must bool) error { return x.c.seal(must) }

// Sync fsyncs the file. Entries in memory are not written; call Flush or Seal first.
func (x *Time) Sync() error { return x.c.sync() }

// Close closes the file for good and writes nothing.
func (x *Time) Close() { x.c.slot.Close() }
