package testkit

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// OddBatch is a record batch that is compressed in a way in which Kafka's own clients do not.
type OddBatch struct {
	Name     string
	Portable bool // Kafka's Java consumer can read it
	Bytes    []byte
}

// OddBatchRecords is the number of records in each OddBatch.
const OddBatchRecords = 200

// OddBatches returns batches whose records have the given timestamp. Go's decoders read them all.
func OddBatches(t testing.TB, timestampMs int64) []OddBatch {
	t.Helper()
	var plain []byte
	for i := range OddBatchRecords {
		r := kmsg.Record{OffsetDelta: int32(i), Value: fmt.Appendf(nil, `{"order":%d,"cents":%d,"state":"paid in full"}`, 100000+i*7919%99991, 100000+i*i*31%99991)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		plain = r.AppendTo(plain)
	}
	odd := func(name string, portable bool, codec kgo.CompressionCodecType, parts ...[]byte) OddBatch {
		b := kmsg.RecordBatch{
			PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(codec), LastOffsetDelta: OddBatchRecords - 1,
			FirstTimestamp: timestampMs, MaxTimestamp: timestampMs, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
			NumRecords: OddBatchRecords, Records: slices.Concat(parts...),
		}
		raw := b.AppendTo(nil)
		b.Length, b.CRC = int32(len(raw)-12), int32(crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
		return OddBatch{name, portable, b.AppendTo(nil)}
	}
	head, rest := plain[:1000], plain[1000:]
	linked := lz4Frame(t, plain)
	linked[4], linked[6] = 0x40, 0xc0 // the flags, and their checksum
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 7}
	s2Block := s2.Encode(nil, plain) //nolint:staticcheck // a broker must refuse this format
	return []OddBatch{
		odd("lz4 with size and checksums", true, kgo.CodecLz4, lz4Frame(t, plain, lz4.SizeOption(uint64(len(plain))), lz4.ChecksumOption(true), lz4.BlockChecksumOption(true))),
		odd("lz4 with blocks of 4 MiB", true, kgo.CodecLz4, lz4Frame(t, plain, lz4.BlockSizeOption(lz4.Block4Mb))),
		odd("lz4 with linked blocks", false, kgo.CodecLz4, linked),
		odd("lz4 in a legacy frame", false, kgo.CodecLz4, lz4Frame(t, plain, lz4.LegacyOption(true))),
		odd("lz4 in two frames", false, kgo.CodecLz4, lz4Frame(t, head), lz4Frame(t, rest)),
		odd("lz4 after a skippable frame", false, kgo.CodecLz4, skippable, lz4Frame(t, plain)),
		odd("snappy in a bare block", true, kgo.CodecSnappy, s2.EncodeSnappy(nil, plain)),
		odd("snappy in two streams", true, kgo.CodecSnappy, xerial(1, s2.EncodeSnappy(nil, head)), xerial(1, s2.EncodeSnappy(nil, rest))),
		odd("snappy in framing of version 0", true, kgo.CodecSnappy, xerial(0, s2.EncodeSnappy(nil, plain))),
		odd("S2 as snappy", false, kgo.CodecSnappy, s2Block),
		odd("S2 in snappy's framing", false, kgo.CodecSnappy, xerial(1, s2Block)),
		odd("zstd with a window of 128 MiB", true, kgo.CodecZstd, zstdFrame(t, plain, 27)),
		odd("zstd in several frames", true, kgo.CodecZstd, zstdFrame(t, head, 20), skippable, zstdFrame(t, rest, 20)),
		odd("zstd with a window of 256 MiB", false, kgo.CodecZstd, zstdFrame(t, plain, 28)),
		odd("zstd with such a window in its second frame", false, kgo.CodecZstd, zstdFrame(t, head, 20), zstdFrame(t, rest, 28)),
	}
}

func lz4Frame(t testing.TB, plain []byte, options ...lz4.Option) []byte {
	t.Helper()
	var out bytes.Buffer
	w := lz4.NewWriter(&out)
	err := w.Apply(append([]lz4.Option{lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)}, options...)...)
	if err == nil {
		_, err = w.Write(plain)
	}
	if err != nil || w.Close() != nil {
		t.Fatalf("write lz4: %v", err)
	}
	return out.Bytes()
}

// xerial returns one block in the framing of snappy-java.
func xerial(version uint32, block []byte) []byte {
	out := []byte("\x82SNAPPY\x00")
	for _, n := range []uint32{version, 1, uint32(len(block))} {
		out = binary.BigEndian.AppendUint32(out, n)
	}
	return append(out, block...)
}

// zstdFrame returns a frame that declares a window of 2^windowLog bytes, and no size.
func zstdFrame(t testing.TB, plain []byte, windowLog byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w, err := zstd.NewWriter(&out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20))
	if err == nil {
		_, err = w.Write(plain)
	}
	if err != nil || w.Flush() != nil || w.Close() != nil {
		t.Fatalf("write zstd: %v", err)
	}
	frame := out.Bytes()
	frame[5] = (windowLog - 10) << 3
	return frame
}
