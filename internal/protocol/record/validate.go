package record

import (
	"encoding/binary"
	"errors"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// Origin is the source of an append (AppendOrigin.java).
type Origin int8

// The origins of a batch.
const (
	OriginClient Origin = iota
	OriginCoordinator
	OriginReplication
	OriginRaftLeader
)

// ValidateOptions are the rules of a partition's log for new batches.
type ValidateOptions struct {
	// Compacted rejects records without a key.
	Compacted bool
	// TimestampType is the topic's message.timestamp.type.
	TimestampType TimestampType
	// TimestampBeforeMaxMs and TimestampAfterMaxMs limit how far a CreateTime may be
	// before and after NowMs.
	TimestampBeforeMaxMs, TimestampAfterMaxMs int64
	// TargetCodec is the topic's compression.type. CodecProducer keeps the codec of the
	// producer. Set it explicitly: the zero value is None and would decompress every
	// batch.
	TargetCodec Codec
	// Level is the compression level of TargetCodec; LevelDefault for Kafka's default.
	Level int
	// MaxMessageBytes is max.message.bytes. 0 or less means no limit.
	MaxMessageBytes int
	// MaxRecordBytes is max.decompressed.message.bytes, for one record of a client's compressed batch, without its
	// length field. 0 or less means no limit.
	MaxRecordBytes int
	// SegmentBytes is segment.bytes. 0 or less means no limit.
	SegmentBytes int
	NowMs        int64
	Origin       Origin
	// ProduceVersion is the version of the Produce request (OriginClient only).
	ProduceVersion int16
	// BaseOffset and LeaderEpoch are written into the batch.
	BaseOffset  int64
	LeaderEpoch int32
	// DecompressLimitBytes limits the size of the decompressed records. 0 means
	// DefaultDecompressLimitBytes.
	DecompressLimitBytes int
	// Schemas say which schemas the records may name. The zero value checks none.
	Schemas SchemaRules
}

// Validated is a batch that was accepted and is ready to be written.
type Validated struct {
	Batch          Batch
	MaxTimestampMs int64
	// OffsetOfMaxTimestamp is the last offset of the batch, which Kafka stores in the
	// time index (LogSegment.append). A lookup by time then searches the batch.
	OffsetOfMaxTimestamp int64
	LogAppendTimeMs      int64 // NoTimestamp with CreateTime
	RecordCount          int
	Rebuilt              bool // Batch was allocated; it does not share the caller's bytes
}

// MaxRecordErrors is the largest number of records that one InvalidError lists. Kafka has
// no such limit, but a compressed batch can hold millions of bad records.
const MaxRecordErrors = 1000

// Validate checks raw, the records of one partition, by the rules of a leader. Then it
// sets base offset, leader epoch and timestamps. It changes raw in place, unless the
// batch must be compressed differently. The error is an *InvalidError, and raw is then
// unchanged.
//
// Order and error codes follow ProduceRequest.validateRecords, UnifiedLog.append and
// LogValidator of Apache Kafka 4.4. Like Kafka, Validate reads every record, and streams
// compressed ones through a small window. It does not trust the producer's counts,
// offsets and timestamps, because later lookups depend on them.
// docs/formats/record-batch.md lists under "validation" where we differ from Kafka.
func Validate(raw []byte, o ValidateOptions) (Validated, error) {
	c, err := Check(raw, o)
	if err != nil {
		return Validated{}, err
	}
	return c.Stamp(o.BaseOffset, o.LeaderEpoch, o.NowMs), nil
}

// Checked is a batch that has passed all checks, but has no offsets yet.
type Checked struct {
	batch         Batch
	maxTimestamp  int64
	timestampType TimestampType
	count         int
	rebuilt       bool
}

// Check runs all checks of Validate, which need no offset. A log can call it before
// taking its lock, and Stamp under the lock. Check ignores o.BaseOffset, and uses
// o.LeaderEpoch only for OriginRaftLeader.
func Check(raw []byte, o ValidateOptions) (Checked, error) {
	batch, err := onlyBatch(raw, &o)
	if err != nil {
		return Checked{}, err
	}
	if o.Origin == OriginCoordinator && batch.IsControl() {
		// No setting of the topic may refuse a marker, or its transaction would never end.
		o.MaxMessageBytes, o.NowMs = 0, batch.MaxTimestamp()
	}
	if err := checkEnvelope(batch, &o); err != nil {
		return Checked{}, err
	}
	if err := checkClaims(batch, &o); err != nil {
		return Checked{}, err
	}
	target := targetCodec(batch, &o)
	found, packed, err := checkRecords(batch, &o, target)
	if err != nil {
		return Checked{}, err
	}
	c := Checked{batch: batch, maxTimestamp: found.maxTimestamp, timestampType: o.TimestampType, count: int(batch.Count())}
	if target != batch.Codec() {
		if c.batch, err = rebuild(batch, target, packed, &o); err != nil {
			return Checked{}, err
		}
		c.rebuilt = true
	}
	if o.SegmentBytes > 0 && len(c.batch) > o.SegmentBytes {
		return Checked{}, invalid(kerrors.RecordListTooLarge, "the batch is %d bytes, a segment holds at most %d", len(c.batch), o.SegmentBytes)
	}
	return c, nil
}

// SizeBytes returns the size of the batch in the log.
func (c Checked) SizeBytes() int { return len(c.batch) }

// Header returns the batch as it is before Stamp, so that the caller can read its header.
func (c Checked) Header() Batch { return c.batch }

// Stamp writes into the batch what the leader decides: the offsets, the leader epoch, the
// largest timestamp and, with LogAppendTime, the time of the append. It computes the CRC
// again only if a timestamp changes.
func (c Checked) Stamp(baseOffset int64, leaderEpoch int32, nowMs int64) Validated {
	b := c.batch
	v := Validated{Batch: b, MaxTimestampMs: c.maxTimestamp, LogAppendTimeMs: NoTimestamp, RecordCount: c.count, Rebuilt: c.rebuilt}
	b.SetBaseOffset(baseOffset)
	b.SetPartitionLeaderEpoch(leaderEpoch)
	if c.timestampType == LogAppendTime {
		v.MaxTimestampMs, v.LogAppendTimeMs = nowMs, nowMs
	}
	b.SetMaxTimestamp(v.MaxTimestampMs, c.timestampType)
	v.OffsetOfMaxTimestamp = b.LastOffset()
	return v
}

// CheckShape checks only the number and the format of the batches. The leader uses it
// before its other checks of the request.
func CheckShape(raw []byte, produceVersion int16) error {
	_, err := onlyBatch(raw, &ValidateOptions{ProduceVersion: produceVersion, Origin: OriginClient})
	return err
}

// onlyBatch returns the single batch that raw must hold (ProduceRequest.validateRecords).
// Like Kafka, it ignores an incomplete batch at the end.
func onlyBatch(raw []byte, o *ValidateOptions) (Batch, error) {
	batch, err := Parse(raw)
	switch {
	case errors.Is(err, ErrShort):
		return nil, invalid(kerrors.InvalidRecord, "a partition needs at least one record batch")
	case errors.Is(err, ErrMagic):
		return nil, invalid(kerrors.InvalidRecord, "only record batches with magic 2 are accepted")
	case err != nil:
		return nil, invalid(kerrors.CorruptMessage, "%v", err)
	}
	if o.Origin == OriginClient && o.ProduceVersion < 7 && batch.Codec() == Zstd {
		return nil, invalid(kerrors.UnsupportedCompressionType, "zstd needs Produce version 7, the request has version %d", o.ProduceVersion)
	}
	if len(raw) == len(batch) {
		return batch, nil
	}
	_, err = Parse(raw[len(batch):])
	switch {
	case errors.Is(err, ErrShort):
		return batch, nil
	case errors.Is(err, ErrCorrupt):
		return nil, invalid(kerrors.CorruptMessage, "behind the first batch: %v", err)
	}
	return nil, invalid(kerrors.InvalidRecord, "a partition takes exactly one record batch per request")
}

// checkEnvelope does the checks of UnifiedLog.analyzeAndValidateRecords.
func checkEnvelope(b Batch, o *ValidateOptions) error {
	if o.Origin == OriginRaftLeader && b.PartitionLeaderEpoch() != o.LeaderEpoch {
		return invalid(kerrors.InvalidRecord, "the batch has leader epoch %d, expected %d", b.PartitionLeaderEpoch(), o.LeaderEpoch)
	}
	if o.Origin == OriginClient && b.BaseOffset() != 0 {
		return invalid(kerrors.InvalidRecord, "the base offset of a produced batch must be 0, it is %d", b.BaseOffset())
	}
	if o.MaxMessageBytes > 0 && len(b) > o.MaxMessageBytes {
		return tooLarge(len(b), o)
	}
	if sum := b.ComputeCRC(); sum != b.CRC() {
		return invalid(kerrors.CorruptMessage, "record batch is corrupt (stored CRC %#08x, computed %#08x)", b.CRC(), sum)
	}
	if !b.Codec().Valid() {
		return invalid(kerrors.UnsupportedCompressionType, "unknown compression type %d", b.Codec())
	}
	return nil
}

func tooLarge(size int, o *ValidateOptions) error {
	return invalid(kerrors.MessageTooLarge, "the record batch is %d bytes, max.message.bytes is %d", size, o.MaxMessageBytes)
}

// checkClaims checks whether the header contradicts itself, as LogValidator.validateBatch
// does.
func checkClaims(b Batch, o *ValidateOptions) error {
	count := int64(b.Count())
	span := int64(b.LastOffsetDelta()) + 1
	switch {
	case span <= 0:
		return invalid(kerrors.InvalidRecord, "invalid offset range [%d, %d]", b.BaseOffset(), b.LastOffset())
	case count <= 0:
		return invalid(kerrors.InvalidRecord, "invalid record count %d", count)
	case span != count:
		return invalid(kerrors.InvalidRecord, "offset range [%d, %d] contradicts the count of %d records", b.BaseOffset(), b.LastOffset(), count)
	}
	if o.Origin != OriginClient {
		return nil
	}
	if b.IsControl() {
		return invalid(kerrors.InvalidRecord, "clients must not write control records")
	}
	if b.HasProducerID() && b.BaseSequence() < 0 {
		return invalid(kerrors.InvalidRecord, "invalid sequence number %d of producer %d", b.BaseSequence(), b.ProducerID())
	}
	if b.HasDeleteHorizon() {
		return invalid(kerrors.InvalidRecord, "clients must not set a delete horizon")
	}
	return nil
}

// targetCodec returns the codec in which the batch will be stored. An uncompressed
// control batch is never compressed.
func targetCodec(b Batch, o *ValidateOptions) Codec {
	if o.TargetCodec == CodecProducer || (b.IsControl() && b.Codec() == None) {
		return b.Codec()
	}
	return o.TargetCodec
}

// rebuild writes the header of b in front of packed, which holds its records in the
// target codec.
func rebuild(b Batch, target Codec, packed *cappedBuffer, o *ValidateOptions) (Batch, error) {
	if packed.full {
		return nil, invalid(kerrors.MessageTooLarge, "the record batch exceeds %d bytes once stored as %s", packed.max, target)
	}
	out := Batch(packed.b)
	copy(out[:HeaderSize], b)
	attrs := b.Attributes()&^attrCodecMask | int16(target)
	binary.BigEndian.PutUint16(out[attributesPos:], uint16(attrs))
	binary.BigEndian.PutUint32(out[lengthPos:], uint32(len(out)-LogOverhead))
	if o.MaxMessageBytes > 0 && len(out) > o.MaxMessageBytes {
		return nil, tooLarge(len(out), o)
	}
	out.setCRC()
	return out, nil
}
