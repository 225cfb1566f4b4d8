package record

import (
	"encoding/binary"
	"iter"
)

// Pick yields the records of the batch whose offsets want accepts, each in memory of its own. Unlike Records, it
// holds only a window of the others. It decompresses at most limitBytes.
//
// A record of more than maxRecordBytes comes as its offset with ErrTooLarge, and the others follow. After any
// other error, which comes with the offset -1, it stops. It does not check the CRC.
func (b Batch) Pick(limitBytes, maxRecordBytes int, want func(offset int64) bool) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		s, packed, err := openRecords(b, &ValidateOptions{DecompressLimitBytes: limitBytes}, nil)
		if err != nil {
			yield(Record{Offset: -1}, err)
			return
		}
		defer packed.release()
		defer s.release()
		for range b.Count() {
			var m recordMeta
			left, err := s.begin(&m)
			r := Record{Offset: b.BaseOffset() + int64(m.offsetDelta)}
			wanted := err == nil && want(r.Offset)
			var refused error
			if left > int64(maxRecordBytes) {
				refused = ErrTooLarge
			}
			if wanted && refused == nil {
				r, err = s.finish(b, &m, left)
			} else if err == nil {
				err = s.skip(left)
			}
			if err != nil {
				yield(Record{Offset: -1}, err)
				return
			}
			if wanted && !yield(r, refused) {
				return
			}
		}
	}
}

// begin reads a record up to its offset, and returns how many bytes of it are left.
func (s *scanner) begin(m *recordMeta) (left int64, err error) {
	size, err := s.varint()
	if err != nil {
		return 0, err
	}
	end := s.position() + int64(size)
	if _, err = s.byte(); err != nil {
		return 0, err
	}
	if m.timeDelta, err = s.varlong(); err != nil {
		return 0, err
	}
	if m.offsetDelta, err = s.varint(); err != nil {
		return 0, err
	}
	if end < s.position() {
		return 0, corrupt("record length %d", size)
	}
	return end - s.position(), nil
}

// finish reads the rest of a record after begin. Its buffer grows with the bytes that arrive.
func (s *scanner) finish(b Batch, m *recordMeta, left int64) (Record, error) {
	head := binary.AppendVarint(binary.AppendVarint([]byte{0}, m.timeDelta), int64(m.offsetDelta))
	whole := append(binary.AppendVarint(nil, int64(len(head))+left), head...)
	for left > 0 {
		if s.r == s.w && !s.fill() {
			return Record{}, s.failure()
		}
		n := int(min(left, int64(s.w-s.r)))
		whole = append(whole, s.buf[s.r:s.r+n]...)
		s.r += n
		left -= int64(n)
	}
	r, _, err := b.readRecord(whole)
	return r, err
}
