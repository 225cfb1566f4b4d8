package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// finding collects the results for the records of a batch.
type finding struct {
	maxTimestamp int64
	errors       []RecordError
	errorCount   int
	badTimestamp bool
	// unknownSchemas counts the errors that are about a schema which SchemaRules do not allow.
	unknownSchemas int
}

func (f *finding) blame(index int32, format string, args ...any) {
	f.errorCount++
	if len(f.errors) < MaxRecordErrors {
		f.errors = append(f.errors, RecordError{BatchIndex: index, Message: fmt.Sprintf(format, args...)})
	}
}

// checkRecords checks every record of b (LogValidator.validateRecord). If the batch must
// change its codec, the records are compressed again in the same pass, and the result has
// room for a header in front.
func checkRecords(b Batch, o *ValidateOptions, target Codec) (finding, *cappedBuffer, error) {
	if target == b.Codec() {
		f, err := scanRecords(b, o, nil)
		return f, nil, err
	}
	packed := &cappedBuffer{b: make([]byte, HeaderSize, max(len(b), 4096)), max: outputBound(o)}
	d, err := newDeflater(target, o.Level, packed)
	if err != nil {
		return finding{}, nil, invalid(kerrors.UnsupportedCompressionType, "%v", err)
	}
	defer putDeflater(target, o.Level, d)
	f, err := scanRecords(b, o, d)
	if err != nil {
		return f, nil, err
	}
	if err := d.Close(); err != nil {
		return f, nil, invalid(kerrors.InvalidRecord, "recompress as %s: %v", target, err)
	}
	return f, packed, nil
}

// outputBound returns the largest size that a batch may have after it was compressed
// again.
func outputBound(o *ValidateOptions) int {
	if o.MaxMessageBytes > 0 {
		return o.MaxMessageBytes
	}
	return min(HeaderSize+o.decompressLimit(), math.MaxInt32)
}

func (o *ValidateOptions) decompressLimit() int {
	if o.DecompressLimitBytes > 0 {
		return o.DecompressLimitBytes
	}
	return DefaultDecompressLimitBytes
}

// longestOrdinary is the size of the largest record whose length has two bytes, with those.
const longestOrdinary = 2 + 1<<13 - 1

// longestRecord returns the largest size that a record of b may have, with its length field.
func (o *ValidateOptions) longestRecord(b Batch) int64 {
	if o.MaxRecordBytes <= 0 || o.Origin != OriginClient || b.Codec() == None {
		return math.MaxInt64
	}
	var length [binary.MaxVarintLen64]byte
	return int64(o.MaxRecordBytes + binary.PutVarint(length[:], int64(o.MaxRecordBytes)))
}

// scanRecords checks every record of b and copies the decompressed bytes to tee.
func scanRecords(b Batch, o *ValidateOptions, tee io.Writer) (finding, error) {
	f := finding{maxTimestamp: NoTimestamp}
	schemas := newSchemaCheck(o.Schemas)
	check := recordCheck{b: b, o: o, f: &f, appendTimeBatch: b.TimestampType() == LogAppendTime,
		baseTimestamp: b.BaseTimestamp(), compressed: b.Codec() != None, longest: o.longestRecord(b),
		earliest: satSub(o.NowMs, o.TimestampBeforeMaxMs), latest: satAdd(o.NowMs, o.TimestampAfterMaxMs),
		schemas: schemas}
	// Most batches without compression have only ordinary records, and need no scanner.
	first, skipped := int32(0), 0
	if b.Codec() == None && tee == nil {
		first, skipped = check.ordinary(b.RecordBytes(), 0, b.Count())
		if first == b.Count() && skipped == len(b.RecordBytes()) {
			return f, f.verdict()
		}
	}
	s, packed, err := openRecords(b, o, tee)
	if err != nil {
		return finding{}, refusal(err)
	}
	defer func() {
		s.release()
		packed.release()
	}()
	s.r += skipped
	s.schemas = schemas // not check.schemas, which would move all that check points to into the heap
	var m recordMeta
	for i, count := first, b.Count(); i < count; i++ {
		n, used := check.ordinary(s.buf[s.r:s.w], i, count)
		s.r += used
		if i += n; i == count {
			break
		}
		start := s.position()
		if err := s.next(&m); err != nil {
			return f, refusal(err)
		}
		if s.position()-start > check.longest {
			return f, invalid(kerrors.InvalidRecord, "record %d of the batch is larger than max.decompressed.message.bytes, which is %d", i, o.MaxRecordBytes)
		}
		if m.offsetDelta != i {
			return f, invalid(kerrors.InvalidRecord, "record %d of the batch has offset delta %d", i, m.offsetDelta)
		}
		check.one(i, &m)
	}
	end, err := s.atEnd()
	if err != nil {
		return f, refusal(err)
	}
	if !end {
		return f, invalid(kerrors.InvalidRecord, "bytes follow the last of %d records", b.Count())
	}
	return f, f.verdict()
}

// openRecords returns a scanner for the records, and the inflater that it reads from,
// which is nil if the records are not compressed. Release both.
func openRecords(b Batch, o *ValidateOptions, tee io.Writer) (*scanner, *inflater, error) {
	if b.Codec() == None {
		if tee != nil {
			if _, err := tee.Write(b.RecordBytes()); err != nil {
				return nil, nil, err
			}
		}
		return newScanner(b.RecordBytes()), nil, nil
	}
	f, err := newInflater(b.Codec(), b.RecordBytes(), o.decompressLimit(), o.Origin == OriginClient)
	if err != nil {
		return nil, nil, err
	}
	return newStreamScanner(f, tee, o.decompressLimit()), f, nil
}

// refusal turns an error of the scanner into an error for the client.
func refusal(err error) error {
	switch {
	case errors.Is(err, ErrTooLarge):
		return invalid(kerrors.MessageTooLarge, "%v", err)
	case errors.Is(err, errScanEnd):
		return invalid(kerrors.InvalidRecord, "the batch holds fewer records than its header claims")
	}
	return invalid(kerrors.InvalidRecord, "%v", err)
}

// recordCheck holds the values that are the same for all records of a batch.
type recordCheck struct {
	b               Batch
	o               *ValidateOptions
	f               *finding
	baseTimestamp   int64
	earliest        int64 // lowest and highest timestamp that the topic accepts
	latest          int64
	longest         int64 // see longestRecord
	appendTimeBatch bool
	compressed      bool
	schemas         *schemaCheck // nil if the topic checks none
}

// ordinary checks ordinary records in a fast loop: no headers, lengths and deltas of at
// most two bytes, an accepted timestamp, and nothing to reject. It starts with record i
// of count at b[0] and stops before the first record that is different; next and one
// check that one. It returns the number of records and their size in bytes.
//
// Without this loop, a tenth of a produce request's CPU time was spent on these checks
// (bench/README.md).
func (c *recordCheck) ordinary(b []byte, i, count int32) (n int32, used int) {
	if c.appendTimeBatch || c.o.TimestampType != CreateTime || c.longest < longestOrdinary {
		return 0, 0
	}
	var mask byte // attribute bits that are not ordinary
	if c.compressed {
		mask = attrCodecMask
	}
	first, base, earliest, latest, most := i, c.baseTimestamp, c.earliest, c.latest, c.f.maxTimestamp
	for ; i < count && used+shortRecord <= len(b); i++ {
		size, at := short(b, used)
		end := at + int(size>>1)
		if at == 0 || size&1 != 0 || end > len(b) || b[at]&mask != 0 {
			break
		}
		delta, at := short(b, at+1)
		if at == 0 {
			break
		}
		offset, at := short(b, at)
		if at == 0 || offset != uint32(i)<<1 {
			break
		}
		key, at := short(b, at)
		if at == 0 || key&1 != 0 && (key != 1 || c.o.Compacted) {
			break
		}
		keyAt := at
		if at += shortField(key); at+1 >= end {
			break
		}
		value, at := short(b, at)
		if at == 0 || value&1 != 0 && value != 1 {
			break
		}
		valueAt := at
		at += shortField(value)
		ts := base + unzigzag(delta)
		if at != end-1 || b[at] != 0 || ts < earliest || ts > latest {
			break
		}
		if s := c.schemas; s != nil && !(s.key.repeats(b[keyAt:], key) && s.value.repeats(b[valueAt:], value)) {
			break
		}
		most = max(most, ts)
		used = end
	}
	c.f.maxTimestamp = most
	return i - first, used
}

// shortRecord is the number of bytes that must be left, so that short can read all fields
// up to the key without checking the length each time.
const shortRecord = 16

// short reads a varint of one or two bytes at b[i:], without decoding its zigzag. It
// returns the position after it, or 0 if the varint is longer. b[i+1] must exist.
func short(b []byte, i int) (uint32, int) {
	w := uint32(b[i]) | uint32(b[i+1])<<8
	if w&0x80 == 0 {
		return w & 0x7f, i + 1
	}
	if w&0x8000 != 0 {
		return 0, 0
	}
	return w&0x7f | w>>8<<7, i + 2
}

// shortField returns the size of a field from its length as read by short. A null field
// has the odd length 1 and no bytes.
func shortField(length uint32) int {
	if length&1 != 0 {
		return 0
	}
	return int(length >> 1)
}

func unzigzag(v uint32) int64 { return int64(v>>1) ^ -int64(v&1) }

// one checks one record in Kafka's order: inner compression, key, timestamp. Its schemas come last.
func (c *recordCheck) one(i int32, m *recordMeta) {
	if c.compressed && m.attributes&attrCodecMask != 0 {
		c.f.blame(i, "a record in a compressed batch must not be compressed itself")
		return
	}
	if c.o.Compacted && m.keyBytes < 0 {
		c.f.blame(i, "a compacted topic takes no record without a key")
		return
	}
	if c.appendTimeBatch {
		c.f.badTimestamp = true
		c.f.blame(i, "a producer must not set the timestamp type LogAppendTime")
		return
	}
	ts := c.baseTimestamp + m.timeDelta
	if c.o.TimestampType == CreateTime && ts != NoTimestamp && (ts < c.earliest || ts > c.latest) {
		c.f.badTimestamp = true
		c.f.blame(i, "timestamp %d is outside [%d, %d]", ts, c.earliest, c.latest)
		return
	}
	if ts > c.f.maxTimestamp {
		c.f.maxTimestamp = ts
	}
	if c.schemas != nil {
		c.schemas.blame(c.f, i)
	}
}

// satSub subtracts and stops at the smallest int64. The default limit of 2^63-1 would
// overflow otherwise.
func satSub(a, b int64) int64 {
	if b > 0 && a < math.MinInt64+b {
		return math.MinInt64
	}
	return a - b
}

func satAdd(a, b int64) int64 {
	if b > 0 && a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// verdict returns the error for the rejected records, if any
// (LogValidator.processRecordErrors). INVALID_TIMESTAMP takes precedence.
func (f *finding) verdict() error {
	if f.errorCount == 0 {
		return nil
	}
	e := invalid(kerrors.InvalidRecord, "one or more records have been rejected: %d errors, the first: record %d: %s",
		f.errorCount, f.errors[0].BatchIndex, f.errors[0].Message)
	if f.badTimestamp {
		e = invalid(kerrors.InvalidTimestamp, "one or more records have been rejected due to an invalid timestamp: record %d: %s",
			f.errors[0].BatchIndex, f.errors[0].Message)
	}
	e.RecordErrors = f.errors
	e.unknownSchema = f.unknownSchemas == f.errorCount
	return e
}
