package record

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// Our decoders read more than those of Kafka's Java clients. A batch is stored as it came, so one
// that only we can read would stop those consumers for good. The checks here keep such batches out
// of the log. They are for new batches only: whatever is stored already must stay readable.

// checkPortable returns an error if src uses a part of its codec's format that Java consumers
// cannot read. It looks at the framing only. The decoder checks the rest, and all of snappy.
func checkPortable(codec Codec, src []byte) error {
	switch codec {
	case LZ4:
		return checkLZ4Frame(src)
	case Zstd:
		return checkZstdWindows(src)
	}
	return nil
}

var errFrameCut = errors.New("the frame is cut short")

// Parts of an lz4 frame (lz4_Frame_format.md).
const (
	lz4Magic          = 0x184D2204
	lz4HeaderBytes    = 7 // magic, flags, block size and checksum
	lz4Version1       = 0x40
	lz4Independent    = 0x20
	lz4BlockChecksums = 0x10
	lz4ContentSize    = 0x08
	lz4FrameChecksum  = 0x04
	lz4FixedFlags     = 0xc3 // the version, a reserved bit and the dictionary
	lz4ReservedSizes  = 0x8f
	lz4Uncompressed   = 1 << 31
)

// checkLZ4Frame accepts what Kafka's Lz4BlockInputStream reads: one frame of independent blocks.
func checkLZ4Frame(src []byte) error {
	if len(src) < lz4HeaderBytes {
		return errFrameCut
	}
	flags, sizes := src[4], src[5]
	switch {
	case binary.LittleEndian.Uint32(src) != lz4Magic:
		return errors.New("it does not begin with a frame of the current format")
	case flags&lz4FixedFlags != lz4Version1 || sizes&lz4ReservedSizes != 0:
		return errors.New("the frame has a dictionary, a reserved bit or an unknown version")
	case flags&lz4Independent == 0:
		return errors.New("the blocks are linked, and must be independent")
	}
	optional := func(flag byte, size int64) int64 {
		if flags&flag == 0 {
			return 0
		}
		return size
	}
	end := int64(len(src))
	for at := lz4HeaderBytes + optional(lz4ContentSize, 8); at+4 <= end; {
		size := int64(binary.LittleEndian.Uint32(src[at:]) &^ lz4Uncompressed)
		at += 4
		if size > 0 {
			at += size + optional(lz4BlockChecksums, 4)
			continue
		}
		at += optional(lz4FrameChecksum, 4)
		if at < end {
			return fmt.Errorf("%d bytes follow the first frame", end-at)
		}
		if at == end {
			return nil
		}
	}
	return errFrameCut
}

// Parts of a zstd frame (RFC 8878).
const (
	// zstdPortableWindowBytes is the largest window that libzstd decodes by default.
	zstdPortableWindowBytes = 128 << 20
	zstdBlockHeaderBytes    = 3
	zstdRepeatedByte        = 1 // the type of a block that has one byte, whatever its size says
	zstdChecksumBytes       = 4
)

// checkZstdWindows checks the window that each frame declares.
func checkZstdWindows(src []byte) error {
	for len(src) > 0 {
		var h zstd.Header
		if err := h.Decode(src); err != nil {
			return err
		}
		if h.WindowSize > zstdPortableWindowBytes {
			return fmt.Errorf("a frame has a window of %d MiB, the limit is %d", h.WindowSize>>20, zstdPortableWindowBytes>>20)
		}
		size := zstdFrameBytes(&h, src)
		if size > int64(len(src)) {
			return errFrameCut
		}
		src = src[size:]
	}
	return nil
}

// zstdFrameBytes returns the size of the frame at the start of src. It is more than len(src) if the
// frame is cut short.
func zstdFrameBytes(h *zstd.Header, src []byte) int64 {
	at := int64(h.HeaderSize)
	if h.Skippable {
		return at + int64(h.SkippableSize)
	}
	for last := false; !last; {
		if at+zstdBlockHeaderBytes > int64(len(src)) {
			return at + zstdBlockHeaderBytes
		}
		block := int64(src[at]) | int64(src[at+1])<<8 | int64(src[at+2])<<16
		last = block&1 != 0
		size := block >> 3
		if block>>1&3 == zstdRepeatedByte {
			size = 1
		}
		at += zstdBlockHeaderBytes + size
	}
	if h.HasCheckSum {
		at += zstdChecksumBytes
	}
	return at
}
