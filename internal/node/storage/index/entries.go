package index

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// Sizes of the entries in bytes.
const (
	OffsetEntrySize = 8
	TimeEntrySize   = 12
	TxnEntrySize    = 34
)

// ErrCorrupt means that a file does not have the format of its index.
var ErrCorrupt = errors.New("corrupt index")

// OffsetEntry maps the last offset of a batch to the position where the batch starts.
type OffsetEntry struct {
	Offset   int64
	Position int64
}

// TimeEntry maps the largest timestamp so far to the offset up to which it was seen.
type TimeEntry struct {
	TimestampMs int64
	Offset      int64
}

// AbortedTxn is an entry of the transaction index (AbortedTxn.java).
type AbortedTxn struct {
	ProducerID       int64
	FirstOffset      int64 // of the transaction's first record
	LastOffset       int64 // of the abort marker
	LastStableOffset int64 // at the time when the marker was appended
}

// relative returns the offset relative to base. ok is false if it does not fit into 32
// bits.
func relative(base, offset int64) (int32, bool) {
	d := offset - base
	if offset < base || d < 0 || d > math.MaxInt32 {
		return 0, false
	}
	return int32(d), true
}

// AppendOffsetEntry appends the bytes of e to dst. The relative offset and the position
// must fit into 31 bits.
func AppendOffsetEntry(dst []byte, base int64, e OffsetEntry) ([]byte, error) {
	r, ok := relative(base, e.Offset)
	if !ok || e.Position < 0 || e.Position > math.MaxInt32 {
		return dst, fmt.Errorf("offset %d at position %d does not fit an index of base %d", e.Offset, e.Position, base)
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(r))
	return binary.BigEndian.AppendUint32(dst, uint32(e.Position)), nil
}

func decodeOffset(b []byte, base int64) OffsetEntry {
	return OffsetEntry{
		Offset:   base + int64(int32(binary.BigEndian.Uint32(b))),
		Position: int64(int32(binary.BigEndian.Uint32(b[4:]))),
	}
}

// AppendTimeEntry appends the bytes of e to dst.
func AppendTimeEntry(dst []byte, base int64, e TimeEntry) ([]byte, error) {
	r, ok := relative(base, e.Offset)
	if !ok {
		return dst, fmt.Errorf("offset %d does not fit a time index of base %d", e.Offset, base)
	}
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.TimestampMs))
	return binary.BigEndian.AppendUint32(dst, uint32(r)), nil
}

func decodeTime(b []byte, base int64) TimeEntry {
	return TimeEntry{
		TimestampMs: int64(binary.BigEndian.Uint64(b)),
		Offset:      base + int64(int32(binary.BigEndian.Uint32(b[8:]))),
	}
}

// AppendTxnEntry appends the bytes of t to dst, in version 0.
func AppendTxnEntry(dst []byte, t AbortedTxn) []byte {
	dst = binary.BigEndian.AppendUint16(dst, 0)
	for _, v := range [...]int64{t.ProducerID, t.FirstOffset, t.LastOffset, t.LastStableOffset} {
		dst = binary.BigEndian.AppendUint64(dst, uint64(v))
	}
	return dst
}

// DecodeOffsetEntries decodes the content of an .index file with the given base offset.
// It stops at the zeros of preallocation. An error is ErrCorrupt; the entries before the
// bad one are returned too.
func DecodeOffsetEntries(b []byte, base int64) ([]OffsetEntry, error) {
	if len(b)%OffsetEntrySize != 0 {
		return nil, fmt.Errorf("%w: %d bytes are not whole entries of %d", ErrCorrupt, len(b), OffsetEntrySize)
	}
	n := validOffsets(b, base, math.MaxInt64, math.MaxInt64)
	out := make([]OffsetEntry, n)
	for i := range out {
		out[i] = decodeOffset(b[i*OffsetEntrySize:], base)
	}
	if !zero(b[n*OffsetEntrySize:]) {
		return out, fmt.Errorf("%w: entry %d does not follow the one before it", ErrCorrupt, n)
	}
	return out, nil
}

// DecodeTimeEntries is like DecodeOffsetEntries, for a .timeindex file.
func DecodeTimeEntries(b []byte, base int64) ([]TimeEntry, error) {
	if len(b)%TimeEntrySize != 0 {
		return nil, fmt.Errorf("%w: %d bytes are not whole entries of %d", ErrCorrupt, len(b), TimeEntrySize)
	}
	n := validTimes(b, base, math.MaxInt64)
	out := make([]TimeEntry, n)
	for i := range out {
		out[i] = decodeTime(b[i*TimeEntrySize:], base)
	}
	if !zero(b[n*TimeEntrySize:]) {
		return out, fmt.Errorf("%w: entry %d does not follow the one before it", ErrCorrupt, n)
	}
	return out, nil
}

// DecodeTxnEntries decodes the content of a .txnindex file. Like Kafka, it ignores a
// partial last entry. An error is ErrCorrupt.
func DecodeTxnEntries(b []byte, base int64) ([]AbortedTxn, error) {
	out := make([]AbortedTxn, 0, len(b)/TxnEntrySize)
	last := int64(-1)
	for ; len(b) >= TxnEntrySize; b = b[TxnEntrySize:] {
		if v := binary.BigEndian.Uint16(b); v != 0 {
			return out, fmt.Errorf("%w: aborted transaction of version %d", ErrCorrupt, v)
		}
		t := AbortedTxn{
			ProducerID:       int64(binary.BigEndian.Uint64(b[2:])),
			FirstOffset:      int64(binary.BigEndian.Uint64(b[10:])),
			LastOffset:       int64(binary.BigEndian.Uint64(b[18:])),
			LastStableOffset: int64(binary.BigEndian.Uint64(b[26:])),
		}
		if t.ProducerID < 0 || t.FirstOffset < 0 || t.LastOffset < base || t.LastOffset <= t.FirstOffset || t.LastOffset <= last {
			return out, fmt.Errorf("%w: aborted transaction %+v cannot follow offset %d of base %d", ErrCorrupt, t, last, base)
		}
		last = t.LastOffset
		out = append(out, t)
	}
	return out, nil
}

// validOffsets counts the entries at the start of b whose offsets and positions grow and
// stay below both limits.
func validOffsets(b []byte, base, offsetLimit, positionLimit int64) int {
	n := 0
	prev := OffsetEntry{Offset: base - 1, Position: -1}
	for ; len(b) >= OffsetEntrySize; b = b[OffsetEntrySize:] {
		e := decodeOffset(b, base)
		if e.Offset <= prev.Offset || e.Position <= prev.Position || e.Offset >= offsetLimit || e.Position >= positionLimit {
			break
		}
		prev = e
		n++
	}
	// One zero entry is preallocated space. It cannot be a real entry: the first batch of
	// a segment, at position 0, is never indexed.
	if n == 1 && prev == (OffsetEntry{Offset: base}) {
		return 0
	}
	return n
}

// validTimes counts the entries at the start of b whose timestamps grow and whose offsets
// never go down and stay below offsetLimit.
func validTimes(b []byte, base, offsetLimit int64) int {
	n := 0
	prev := TimeEntry{TimestampMs: -1, Offset: base}
	for ; len(b) >= TimeEntrySize; b = b[TimeEntrySize:] {
		e := decodeTime(b, base)
		if e.TimestampMs <= prev.TimestampMs || e.Offset < prev.Offset || e.Offset >= offsetLimit || zero(b[:TimeEntrySize]) {
			break
		}
		prev = e
		n++
	}
	return n
}

func zero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}
