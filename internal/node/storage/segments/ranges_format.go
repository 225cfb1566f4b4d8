package segments

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/tidemark-io/tidemark/internal/node/storage/ranges"
)

// The file of the ranges has two slots of the same size, each with a Summary. docs/formats/partition-directory.md has
// its bytes.
const (
	slotMagic = "TMLR\x00\x00" // with the version
	// slotHeaderBytes has the magic, the sequence number and the length of the body.
	slotHeaderBytes = len(slotMagic) + 8 + 4
)

// slot is a decoded half of the file.
type slot struct {
	summary  *Summary
	index    int
	sequence int64
	body     []byte
}

func (s *Summary) encodeBody() []byte {
	b := kbin.AppendUuid(nil, s.TopicID)
	b = kbin.AppendInt32(b, s.Partition)
	b = s.appendStartsAndSegments(b)
	b = kbin.AppendArrayLen(b, len(s.Gaps))
	for _, g := range s.Gaps {
		b = kbin.AppendInt64(b, g.Start)
		b = kbin.AppendInt64(b, g.End)
		b = kbin.AppendBool(b, g.MayHaveAborts)
		b = kbin.AppendInt8(b, int8(g.Kind))
		b = kbin.AppendBool(b, g.Unlisted)
	}
	b = kbin.AppendInt64(b, s.Swap.From)
	b = kbin.AppendInt64(b, s.Swap.End)
	return appendSegments(b, s.Swap.Fetched)
}

func decodeBody(b []byte) (*Summary, bool) {
	r := &kbin.Reader{Src: b}
	s := &Summary{TopicID: r.Uuid(), Partition: r.Int32()}
	s.readStartsAndSegments(r)
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		g := Gap{Start: r.Int64(), End: r.Int64(), MayHaveAborts: r.Bool(), Kind: ranges.Kind(r.Int8()), Unlisted: r.Bool()}
		if g.Kind < ranges.Missing || g.Kind > ranges.Outdated {
			return nil, false
		}
		s.Gaps = append(s.Gaps, g)
	}
	s.Swap = Swap{From: r.Int64(), End: r.Int64(), Fetched: readSegments(r)}
	return s, r.Ok() && len(r.Src) == 0
}

func encodeSlot(sequence int64, body []byte) []byte {
	b := kbin.AppendInt64([]byte(slotMagic), sequence)
	b = kbin.AppendBytes(b, body)
	return kbin.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeSlot(b []byte) (s slot, ok bool) {
	if len(b) < slotHeaderBytes || !bytes.HasPrefix(b, []byte(slotMagic)) {
		return s, false
	}
	end := int64(slotHeaderBytes) + int64(binary.BigEndian.Uint32(b[slotHeaderBytes-4:]))
	if end+crcBytes > int64(len(b)) || crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return s, false
	}
	s.sequence = int64(binary.BigEndian.Uint64(b[len(slotMagic):]))
	s.body = b[slotHeaderBytes:end]
	s.summary, ok = decodeBody(s.body)
	return s, ok
}

func newestSlot(file []byte) (slot, error) {
	first, firstOK := decodeSlot(file[:len(file)/2])
	second, secondOK := decodeSlot(file[len(file)/2:])
	second.index = 1
	switch {
	case secondOK && (!firstOK || second.sequence > first.sequence):
		return second, nil
	case firstOK:
		return first, nil
	}
	return slot{}, fmt.Errorf("%w: neither of its slots is intact", ErrBadSummary)
}

// DecodeEither returns the newest intact summary in the file of the ranges, or that of a file in the older format.
func DecodeEither(file []byte) (*Summary, error) {
	if bytes.HasPrefix(file, []byte(summaryMagic)) {
		return DecodeSummary(file)
	}
	newest, err := newestSlot(file)
	return newest.summary, err
}
