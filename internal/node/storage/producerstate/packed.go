package producerstate

import "encoding/binary"

// packed is a run of entries in few bytes. It exists only in memory. Each entry has a byte with its size, a byte with
// flags, and then varints, of which the producer id is the first. Times, and the numbers of later batches, are
// differences.
type packed []byte

const (
	packedHeaderBytes = 2
	// maxPackedBytes is more than the 220 bytes that an entry takes if all its numbers are as long as can be.
	maxPackedBytes = 255

	batchCountMask = 0x0f
	commitFlag     = 0x10
	ownEpochFlag   = 0x20
)

// pack writes an entry into a buffer.
func pack(buffer *[maxPackedBytes]byte, e *Entry) packed {
	flags := byte(e.count)
	if e.marked.commit {
		flags |= commitFlag
	}
	if e.marked.ownEpoch {
		flags |= ownEpochFlag
	}
	b := append(buffer[:0], 0, flags)
	b = binary.AppendVarint(b, e.ProducerID)
	b = binary.AppendVarint(b, int64(e.Epoch))
	b = binary.AppendVarint(b, int64(e.CoordinatorEpoch))
	b = binary.AppendVarint(b, e.appendedMs)
	b = binary.AppendVarint(b, e.LastTimestampMs-e.appendedMs)
	b = binary.AppendVarint(b, e.CurrentTxnFirstOffset)
	b = binary.AppendVarint(b, e.marked.offset)
	b = binary.AppendVarint(b, e.marked.serial)
	previous := BatchMeta{TimestampMs: e.LastTimestampMs}
	for _, m := range e.batches[:e.count] {
		b = binary.AppendVarint(b, int64(m.LastSequence-previous.LastSequence))
		b = binary.AppendVarint(b, int64(m.OffsetDelta))
		b = binary.AppendVarint(b, m.LastOffset-previous.LastOffset)
		b = binary.AppendVarint(b, m.TimestampMs-previous.TimestampMs)
		previous = m
	}
	b[0] = byte(len(b))
	return b
}

func (p packed) firstSize() int { return int(p[0]) }

func (p packed) firstID() int64 {
	id, _ := binary.Varint(p[packedHeaderBytes:])
	return id
}

func (p packed) first() (e Entry) {
	at := packedHeaderBytes
	next := func() int64 {
		value, size := binary.Varint(p[at:])
		at += size
		return value
	}
	flags := p[1]
	e.count = int8(flags & batchCountMask)
	e.marked.commit = flags&commitFlag != 0
	e.marked.ownEpoch = flags&ownEpochFlag != 0
	e.ProducerID = next()
	e.Epoch = int16(next())
	e.CoordinatorEpoch = int32(next())
	e.appendedMs = next()
	e.LastTimestampMs = e.appendedMs + next()
	e.CurrentTxnFirstOffset = next()
	e.marked.offset = next()
	e.marked.serial = next()
	m := BatchMeta{TimestampMs: e.LastTimestampMs}
	for i := range e.count {
		m.LastSequence += int32(next())
		m.OffsetDelta = int32(next())
		m.LastOffset += next()
		m.TimestampMs += next()
		e.batches[i] = m
	}
	return e
}
