package segments

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
)

// Summary says what a partition directory held. With it a start can tell a file that is gone or wrong from one that
// never was. docs/formats/partition-directory.md has its bytes.
type Summary struct {
	// LogStart is how far the log start may have risen. LocalStart is the offset below which segments may be gone.
	// The records between the two are in tiered storage.
	LogStart, LocalStart int64
	// EpochsCRC is the checksum of the leader epochs.
	EpochsCRC uint32
	Segments  []SegmentSummary
	// Gaps are those between segments that an earlier start has found.
	Gaps []Gap
}

// SegmentSummary describes one segment.
type SegmentSummary struct {
	// The segment has the offsets from Base to at least End.
	Base, End int64
	SizeBytes int64
	// CleanedBytes is the size that the file must have, if the cleaner wrote it, and otherwise 0.
	CleanedBytes int64
	// Damaged is set if a read has found a batch that is not right.
	Damaged bool
	Aborted segment.AbortedSum
}

// ErrBadSummary means that a file is no summary, or has been changed.
var ErrBadSummary = errors.New("damaged summary")

const (
	summaryMagic = "TMSS\x00\x00" // with the version
	crcBytes     = 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Encode returns the content of the file.
func (s *Summary) Encode() []byte {
	b := []byte(summaryMagic)
	b = kbin.AppendInt64(b, s.LogStart)
	b = kbin.AppendInt64(b, s.LocalStart)
	b = kbin.AppendUint32(b, s.EpochsCRC)
	b = kbin.AppendArrayLen(b, len(s.Segments))
	for _, e := range s.Segments {
		b = kbin.AppendInt64(b, e.Base)
		b = kbin.AppendInt64(b, e.End)
		b = kbin.AppendInt64(b, e.SizeBytes)
		b = kbin.AppendInt64(b, e.CleanedBytes)
		b = kbin.AppendBool(b, e.Damaged)
		b = kbin.AppendInt64(b, e.Aborted.End)
		b = kbin.AppendInt32(b, e.Aborted.Count)
		b = kbin.AppendUint32(b, e.Aborted.CRC)
	}
	b = kbin.AppendArrayLen(b, len(s.Gaps))
	for _, g := range s.Gaps {
		b = kbin.AppendInt64(b, g.Start)
		b = kbin.AppendInt64(b, g.End)
		b = kbin.AppendBool(b, g.MayHaveAborts)
	}
	return kbin.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// DecodeSummary reads the output of Encode.
func DecodeSummary(b []byte) (*Summary, error) {
	if len(b) < len(summaryMagic)+crcBytes || string(b[:len(summaryMagic)]) != summaryMagic {
		return nil, fmt.Errorf("%w: it does not begin as one of version 0", ErrBadSummary)
	}
	body := b[:len(b)-crcBytes]
	if crc32.Checksum(body, castagnoli) != crcOf(b) {
		return nil, fmt.Errorf("%w: its checksum is wrong", ErrBadSummary)
	}
	r := kbin.Reader{Src: body[len(summaryMagic):]}
	s := &Summary{LogStart: r.Int64(), LocalStart: r.Int64(), EpochsCRC: r.Uint32()}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		e := SegmentSummary{Base: r.Int64(), End: r.Int64(), SizeBytes: r.Int64(), CleanedBytes: r.Int64(), Damaged: r.Bool()}
		e.Aborted = segment.AbortedSum{End: r.Int64(), Count: r.Int32(), CRC: r.Uint32()}
		s.Segments = append(s.Segments, e)
	}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		s.Gaps = append(s.Gaps, Gap{Start: r.Int64(), End: r.Int64(), MayHaveAborts: r.Bool()})
	}
	if !r.Ok() || len(r.Src) > 0 {
		return nil, fmt.Errorf("%w: its lists do not fit its size", ErrBadSummary)
	}
	return s, nil
}

// crcOf returns the checksum at the end of an encoded summary.
func crcOf(encoded []byte) uint32 { return binary.BigEndian.Uint32(encoded[len(encoded)-crcBytes:]) }
