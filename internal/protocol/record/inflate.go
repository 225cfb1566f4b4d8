package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Limits of the decoders; see "Bounds" in docs/formats/record-batch.md.
const (
	// DefaultDecompressLimitBytes is the largest decompressed size of a batch if the
	// caller sets no limit.
	DefaultDecompressLimitBytes = 128 << 20
	// zstdWholeBytes is the largest output that a zstd section is decoded into at once,
	// in a pooled buffer. The window that its frames declare does not matter then.
	zstdWholeBytes = 2 << 20
	// zstdStreamWindowBytes is the largest window of the streaming decoder (RFC 8878
	// recommends 8 MiB). Frames with a larger window are decoded at once.
	zstdStreamWindowBytes = 8 << 20
	// largeBytes is the largest buffer that an inflater may hold without one of largeTurns.
	largeBytes = zstdStreamWindowBytes
	// snappyMaxRatio is more than any snappy element can expand: a copy of three bytes
	// gives 64. A block that claims more is corrupt.
	snappyMaxRatio = 22
	// keepBytes is the largest buffer that is returned to a pool.
	keepBytes = 2 << 20
)

// inflater decompresses one section as a stream. It is pooled together with its decoders.
type inflater struct {
	src   bytes.Reader
	gz    *gzip.Reader
	lz    *lz4.Reader
	zs    *zstd.Decoder // set only while a large section is streamed
	codec Codec
	limit int
	in    []byte // snappy: blocks that are still compressed
	block []byte // snappy, zstd: decoded bytes; the buffer is reused
	out   []byte // the unread part of block
	large bool   // it holds one of largeTurns
	// portable refuses what Java consumers cannot read (portable.go).
	portable bool
}

// largeTurns limits how many inflaters hold more than largeBytes at the same time. A batch of
// 13 KB can need 128 MiB, and no budget for requests counts that. Whoever has a turn only
// computes, so every wait ends. It can be long if many connections send such batches, and a change
// of their partition's leader then waits too.
var largeTurns = make(chan struct{}, 2)

// takeLargeTurn waits for a turn, unless f has one. release gives it back.
func (f *inflater) takeLargeTurn() {
	if !f.large {
		largeTurns <- struct{}{}
		f.large = true
	}
}

var inflaterPool = sync.Pool{New: func() any { return new(inflater) }}

// newInflater returns a reader for the decompressed src. If src is bad, Read returns
// ErrCorrupt or ErrTooLarge.
func newInflater(codec Codec, src []byte, limit int, portable bool) (*inflater, error) {
	f := inflaterPool.Get().(*inflater)
	f.portable = portable
	f.codec, f.limit, f.in, f.out = codec, max(limit, 0), nil, nil
	f.src.Reset(src)
	started := false
	defer func() {
		if !started { // also if a decoder panics, which must not cost a turn
			f.release()
		}
	}()
	if err := f.start(src); err != nil {
		return nil, codecError(codec, err)
	}
	started = true
	return f, nil
}

func (f *inflater) start(src []byte) (err error) {
	if f.portable {
		if err := checkPortable(f.codec, src); err != nil {
			return fmt.Errorf("consumers could not read it: %w", err)
		}
	}
	switch f.codec {
	case None:
		return nil
	case Gzip:
		if f.gz == nil {
			f.gz, err = gzip.NewReader(&f.src)
			return err
		}
		return f.gz.Reset(&f.src)
	case Snappy:
		return f.startSnappy(src)
	case LZ4:
		if f.lz == nil {
			f.lz = lz4.NewReader(&f.src)
			return nil
		}
		f.lz.Reset(&f.src)
		return nil
	case Zstd:
		return f.startZstd(src)
	}
	return fmt.Errorf("unknown codec %d", f.codec)
}

// release returns the inflater to its pool. It does nothing on nil.
func (f *inflater) release() {
	if f == nil {
		return
	}
	if f.zs != nil {
		f.zs.Close()
		f.zs = nil
	}
	if cap(f.block) > keepBytes {
		f.block = nil
	}
	f.src.Reset(nil)
	f.in, f.out = nil, nil
	if f.large {
		<-largeTurns
		f.large = false
	}
	inflaterPool.Put(f)
}

// Read implements io.Reader.
func (f *inflater) Read(p []byte) (n int, err error) {
	switch f.codec {
	case None:
		return f.src.Read(p)
	case Gzip:
		n, err = f.gz.Read(p)
	case LZ4:
		n, err = f.lz.Read(p)
	case Snappy:
		n, err = f.readSnappy(p)
	case Zstd:
		n, err = f.readZstd(p)
	}
	return n, codecError(f.codec, err)
}

// codecError turns an error of a decoder into one of this package's errors.
func codecError(c Codec, err error) error {
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, ErrTooLarge) || errors.Is(err, ErrCorrupt) {
		return err
	}
	return corrupt("%s: %v", c, err)
}

// --- snappy ---

// xerialMagic begins the snappy-java framing that Kafka's Java clients write: magic,
// version, lowest compatible version, then blocks with their lengths.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeaderBytes = 16
	xerialBlockBytes  = 32 << 10
)

// startSnappy accepts both formats that clients send: snappy-java framing and a single
// bare block (librdkafka, franz-go).
func (f *inflater) startSnappy(src []byte) error {
	if !bytes.HasPrefix(src, xerialMagic) {
		if len(src) == 0 {
			return nil
		}
		return f.decodeSnappyBlock(src)
	}
	if len(src) < xerialHeaderBytes {
		return errors.New("xerial header is cut short")
	}
	f.in = src[xerialHeaderBytes:]
	return nil
}

func (f *inflater) readSnappy(p []byte) (int, error) {
	for len(f.out) == 0 {
		if len(f.in) == 0 {
			return 0, io.EOF
		}
		if len(f.in) < 4 {
			return 0, errors.New("xerial block length is cut short")
		}
		// Concatenated streams repeat the header between blocks.
		if bytes.HasPrefix(f.in, xerialMagic) && len(f.in) >= xerialHeaderBytes {
			f.in = f.in[xerialHeaderBytes:]
			continue
		}
		n := int64(binary.BigEndian.Uint32(f.in))
		if n > int64(len(f.in)-4) {
			return 0, fmt.Errorf("xerial block of %d bytes, %d left", n, len(f.in)-4)
		}
		block := f.in[4 : 4+n]
		f.in = f.in[4+n:]
		if err := f.decodeSnappyBlock(block); err != nil {
			return 0, err
		}
	}
	n := copy(p, f.out)
	f.out = f.out[n:]
	return n, nil
}

// decodeSnappyBlock checks the length that a block claims, and then decodes it.
func (f *inflater) decodeSnappyBlock(src []byte) error {
	n, err := snappy.DecodedLen(src)
	if err != nil {
		return err
	}
	if n > len(src)*snappyMaxRatio+64 {
		return fmt.Errorf("block of %d bytes claims to hold %d", len(src), n)
	}
	if n > f.limit {
		return ErrTooLarge
	}
	if n > largeBytes {
		f.takeLargeTurn()
	}
	if cap(f.block) < n {
		f.block = make([]byte, n)
	}
	decode := snappy.Decode // it also reads S2, an extension of snappy
	if f.portable {
		decode = snappy.DecodeStrict
	}
	f.out, err = decode(f.block[:cap(f.block)], src)
	return err
}

// --- zstd ---

// zstdWhole decodes a section at once and never writes beyond the capacity of the given
// buffer. It is safe for concurrent use, with at most GOMAXPROCS decoders. Its errors do
// not tell whether the buffer was too small or the input corrupt.
var zstdWhole = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderLowmem(true),
		zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxWindow(math.MaxUint32))
	if err != nil {
		panic(err) // constant options
	}
	return d
})

// startZstd decodes small sections at once, and large ones as a stream. A small section
// may declare a window much larger than its content, and a streaming decoder would
// allocate it.
func (f *inflater) startZstd(src []byte) (err error) {
	// Most batches compress less than sixteenfold, so first try a buffer of that size.
	for _, size := range [...]int{max(16*len(src), 64<<10), zstdWholeBytes} {
		size = min(size, zstdWholeBytes, f.limit)
		if cap(f.block) < size {
			f.block = make([]byte, 0, size)
		}
		if f.out, err = zstdWhole().DecodeAll(src, f.block[:0:min(cap(f.block), f.limit)]); err == nil {
			return nil
		}
		f.out = nil
	}
	// The callers limit the bytes they read, so the decoder's own limit only has to allow
	// for its window.
	f.zs, err = zstd.NewReader(&f.src, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(uint64(max(f.limit, zstdStreamWindowBytes))), zstd.WithDecoderMaxWindow(zstdStreamWindowBytes))
	if err != nil {
		return err
	}
	return f.probeZstd(src)
}

// probeZstd reads the first byte of the stream to find out whether its window is within
// the limit. If not, it decodes the section at once, into memory that grows with the
// content.
func (f *inflater) probeZstd(src []byte) error {
	first := make([]byte, 1)
	n, err := f.zs.Read(first)
	if err == nil {
		f.out = first[:n]
		return nil
	}
	f.zs.Close()
	f.zs = nil
	if errors.Is(err, io.EOF) {
		return nil
	}
	// A frame of a single segment declares no window. The decoder says that its size is exceeded.
	if !errors.Is(zstdError(err), ErrTooLarge) {
		return zstdError(err)
	}
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
		zstd.WithDecoderMaxMemory(uint64(max(f.limit, 1))), zstd.WithDecoderMaxWindow(math.MaxUint32))
	if err != nil {
		return err
	}
	defer d.Close()
	f.takeLargeTurn()
	f.out, err = d.DecodeAll(src, nil)
	return zstdError(err)
}

// zstdError turns the errors for exceeded limits into ErrTooLarge. A window is reported
// as too large only after decoding into the small buffers has failed, so the content is
// not small either.
func zstdError(err error) error {
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) || errors.Is(err, zstd.ErrWindowSizeExceeded) {
		return ErrTooLarge
	}
	return err
}

func (f *inflater) readZstd(p []byte) (int, error) {
	if len(f.out) > 0 {
		n := copy(p, f.out)
		f.out = f.out[n:]
		return n, nil
	}
	if f.zs == nil {
		return 0, io.EOF
	}
	n, err := f.zs.Read(p)
	return n, zstdError(err)
}

// Decompress appends the decompressed src to dst. The error is ErrTooLarge if the result
// exceeds limitBytes, or ErrCorrupt if src is not valid for codec. It allocates little
// more than the result or the limit, whichever is smaller.
func Decompress(dst []byte, codec Codec, src []byte, limitBytes int) ([]byte, error) {
	if codec == None {
		if len(src) > limitBytes {
			return dst, ErrTooLarge
		}
		return append(dst, src...), nil
	}
	f, err := newInflater(codec, src, limitBytes, false)
	if err != nil {
		return dst, err
	}
	defer f.release()
	base := len(dst)
	if hint := min(4*len(src), limitBytes, keepBytes); cap(dst)-base < hint {
		dst = append(make([]byte, 0, base+hint), dst...)
	}
	for {
		if len(dst) == cap(dst) {
			dst = append(dst, 0)[:len(dst)]
		}
		n, err := f.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		if len(dst)-base > limitBytes {
			return dst[:base], ErrTooLarge
		}
		if errors.Is(err, io.EOF) {
			return dst, nil
		}
		if err != nil {
			return dst[:base], err
		}
	}
}
