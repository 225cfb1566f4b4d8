package record

import (
	"encoding/binary"
	"fmt"
	"math"
)

// Kept is what a Rewriter tells about a record, so that its caller can decide. Key shares
// memory with the batch and is nil for a null key.
type Kept struct {
	Offset    int64
	Key       []byte
	Tombstone bool // the value is null
}

// Rewriter copies batches as log compaction needs them: without some of their records, or
// without any. Everything else stays as the producer sent it, most of all the range of
// offsets and sequence numbers, because consumers and idempotent producers rely on them
// (MemoryRecords.filterTo). It keeps its buffers for the next batch and is not safe for
// concurrent use.
type Rewriter struct {
	plain []byte // the decompressed records
	kept  []byte // those that stay
	moved []byte // those that stay, with other time deltas
}

// Rewrite appends to dst a copy of b that has only the records that keep wants. It
// appends nothing if there are none.
//
// If a tombstone stays, or b is a control batch, the copy gets the delete horizon
// horizonMs (KIP-534). With NoTimestamp it keeps the one of b, if b has one. A batch that
// needs no change is copied byte for byte.
func (w *Rewriter) Rewrite(dst []byte, b Batch, horizonMs int64, keep func(Kept) bool) ([]byte, error) {
	defer w.shrink()
	section := b.RecordBytes()
	if c := b.Codec(); c != None {
		var err error
		if w.plain, err = Decompress(w.plain[:0], c, section, DefaultDecompressLimitBytes); err != nil {
			return dst, err
		}
		section = w.plain
	}
	w.kept = w.kept[:0]
	kept, newest, mark := int32(0), NoTimestamp, b.IsControl()
	for i := range b.Count() {
		v, err := parseView(section)
		if err != nil {
			return dst, corrupt("record %d of %d: %v", i, b.Count(), err)
		}
		if keep(Kept{Offset: b.BaseOffset() + int64(v.offsetDelta), Key: v.key, Tombstone: v.tombstone}) {
			w.kept = append(w.kept, section[:v.size]...)
			newest = max(newest, b.BaseTimestamp()+v.timeDelta)
			mark = mark || v.tombstone
			kept++
		}
		section = section[v.size:]
	}
	if len(section) > 0 {
		return dst, corrupt("%d bytes follow the last of %d records", len(section), b.Count())
	}
	mark = mark && horizonMs != NoTimestamp
	switch {
	case kept == 0:
		return dst, nil
	case kept == b.Count() && !mark:
		return append(dst, b...), nil
	}
	return w.write(dst, b, kept, newest, mark, horizonMs)
}

// write appends a batch with the header of b and the records in w.kept.
func (w *Rewriter) write(dst []byte, b Batch, count int32, newest int64, mark bool, horizonMs int64) ([]byte, error) {
	at := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	records := w.kept
	if mark {
		records = w.rebase(b.BaseTimestamp() - horizonMs)
	}
	dst, err := appendSection(dst, b.Codec(), records)
	if err != nil {
		return dst[:at], err
	}
	n := Batch(dst[at:])
	if len(n) > math.MaxInt32 {
		return dst[:at], fmt.Errorf("record batch: %d bytes exceed the format's bound", len(n))
	}
	if mark {
		n.setAttributes(n.Attributes() | attrDeleteHorizon)
		binary.BigEndian.PutUint64(n[baseTimestampPos:], uint64(horizonMs))
	}
	if b.TimestampType() == CreateTime {
		binary.BigEndian.PutUint64(n[maxTimestampPos:], uint64(newest))
	}
	n.finish(count)
	return dst, nil
}

func appendSection(dst []byte, c Codec, records []byte) ([]byte, error) {
	if c == None {
		return append(dst, records...), nil
	}
	return Compress(dst, c, LevelDefault, records)
}

// rebase returns the records in w.kept with shift added to their time deltas. The delete
// horizon takes the place of the base timestamp that the deltas count from.
func (w *Rewriter) rebase(shift int64) []byte {
	w.moved = w.moved[:0]
	for rest := w.kept; len(rest) > 0; {
		v, _ := parseView(rest) // parsed before
		tail := rest[v.afterTime:v.size]
		w.moved = binary.AppendVarint(w.moved, int64(1+varlongLen(v.timeDelta+shift)+len(tail)))
		w.moved = append(w.moved, v.attributes)
		w.moved = binary.AppendVarint(w.moved, v.timeDelta+shift)
		w.moved = append(w.moved, tail...)
		rest = rest[v.size:]
	}
	return w.moved
}

// shrink gives back buffers that one large batch needed.
func (w *Rewriter) shrink() {
	for _, b := range []*[]byte{&w.plain, &w.kept, &w.moved} {
		if cap(*b) > keepBytes {
			*b = nil
		}
	}
}

// AppendEmpty appends to dst a copy of b without records (DefaultRecordBatch.
// writeEmptyHeader). It stands for the offsets and sequence numbers of what compaction
// has removed.
func AppendEmpty(dst []byte, b Batch) []byte {
	at := len(dst)
	dst = append(dst, b[:HeaderSize]...)
	n := Batch(dst[at:])
	n.setAttributes(n.Attributes() &^ (attrCodecMask | attrDeleteHorizon))
	binary.BigEndian.PutUint64(n[baseTimestampPos:], math.MaxUint64) // NoTimestamp
	n.finish(0)
	return dst
}

func (b Batch) setAttributes(a int16) { binary.BigEndian.PutUint16(b[attributesPos:], uint16(a)) }

// finish sets what depends on the records: length, count and CRC.
func (b Batch) finish(count int32) {
	binary.BigEndian.PutUint32(b[lengthPos:], uint32(len(b)-LogOverhead))
	binary.BigEndian.PutUint32(b[countPos:], uint32(count))
	b.setCRC()
}

// view is an encoded record, read as far as compaction needs it.
type view struct {
	size        int // length field included
	afterTime   int // position after the time delta
	attributes  byte
	timeDelta   int64
	offsetDelta int32
	key         []byte
	tombstone   bool
}

func parseView(section []byte) (v view, err error) {
	r := fieldReader{b: section}
	size := r.varint()
	if r.bad || size < 0 || int(size) > len(r.b) {
		return v, corrupt("length %d, %d bytes left", size, len(r.b))
	}
	v.size = len(section) - len(r.b) + int(size)
	r.b = r.b[:size:size]
	if a := r.take(1); !r.bad {
		v.attributes = a[0]
	}
	v.timeDelta = r.varlong()
	v.afterTime = v.size - len(r.b)
	v.offsetDelta = r.varint()
	v.key = r.field()
	v.tombstone = r.varint() < 0
	if r.bad {
		return v, corrupt("fields do not fit the declared %d bytes", size)
	}
	return v, nil
}
