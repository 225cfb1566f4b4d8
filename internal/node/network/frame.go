package network

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/socket"
)

const (
	// scratchBytes limits one read between frames, so that one read can return many
	// small pipelined requests.
	scratchBytes = 16 << 10
	// scratchBatches is the limit after a frame about as large as a producer's default
	// batch (batch.size is 16 KiB). Reading several at once costs a copy of each, but
	// saves system calls that cost more.
	scratchBatches = 64 << 10
	batchFrame     = 20 << 10
	// scratchHead is the limit after a larger frame. Only the start of such a frame
	// should be copied through a second buffer.
	scratchHead = 4 << 10
	// firstGrowth is the size of the first buffer for a frame that has not fully
	// arrived. The buffer grows by growthFactor as bytes come in.
	firstGrowth  = 4 << 10
	growthFactor = 4
	// maxEarned limits the first buffer for a connection that has sent large frames
	// before. It starts with a large buffer so that those frames are not copied at each
	// growth step.
	maxEarned = 2 << 20
)

// frameSizeError reports a frame size that is negative or above the limit.
type frameSizeError struct{ size, limit int }

func (e *frameSizeError) Error() string {
	what := "not a Kafka client?"
	if e.size > 0 && e.size <= DefaultMaxRequestBytes {
		what = "the request is above the limit (socket.request.max.bytes, whose default follows node.memory.bytes)"
	}
	if e.size>>16 == 0x1603 { // a TLS handshake record of any version
		what = "the client speaks TLS, and this listener does not (security.protocol=PLAINTEXT)"
	}
	return fmt.Sprintf("frame of %d bytes (0 to %d are allowed): %s", e.size, e.limit, what)
}

// frameWatch is what a frameReader needs from its connection.
type frameWatch interface {
	// idleExpired is called when a read between frames reaches its deadline. If it
	// returns nil, it has set a new deadline and reading continues.
	idleExpired(err error) error
	// frameProgress is called when got bytes of an unfinished frame have arrived. It
	// sets the deadline of the next read.
	frameProgress(got int)
	// takeMemory charges n more bytes for the frame and waits for them if necessary.
	takeMemory(n int) error
}

// frameReader splits a byte stream into frames. Between frames it holds no buffer while
// it waits: on a plain socket it takes one only when there is something to read. Only
// one goroutine uses it.
type frameReader struct {
	conn  net.Conn
	raw   syscall.RawConn // nil for TLS and in-memory pipes
	pool  *memory.Pool
	limit int // largest frame
	watch frameWatch
	// frugal keeps the buffer between frames small, for a client that has not logged in.
	frugal bool
	// scarce does the same while requests wait for memory, because each keeps that buffer meanwhile. It may be nil.
	scarce *atomic.Bool

	scratch *memory.Buffer // read but not consumed yet: scratch.B[lo:hi]
	lo, hi  int
	stash   [4]byte // the first bytes of a frame's size, while scratch is nil
	stashed int
	earned  int // largest frame received so far, at most maxEarned
	last    int // size of the last frame

	dst   []byte // argument of readReady; n and err are its results
	n     int
	err   error
	ready func(fd uintptr) bool // readReady, bound once to save allocations
}

func newFrameReader(conn net.Conn, raw syscall.RawConn, p *memory.Pool, limit int, w frameWatch) *frameReader {
	f := &frameReader{conn: conn, raw: raw, pool: p, limit: limit, watch: w}
	f.ready = f.readReady
	return f
}

// size waits for the next frame and returns its size.
func (f *frameReader) size() (int, error) {
	for f.unread() < 4 {
		err := f.more()
		if err == nil {
			continue
		}
		if isTimeout(err) {
			err = f.watch.idleExpired(err)
		}
		if err != nil {
			return 0, err
		}
	}
	var head [4]byte
	f.consume(head[:])
	n := int(int32(binary.BigEndian.Uint32(head[:])))
	if n < 0 || n > f.limit {
		return 0, &frameSizeError{size: n, limit: f.limit}
	}
	return n, nil
}

// scratchSize returns how much the next read between frames may take in. It assumes
// that the next frame is about as large as the last one.
func (f *frameReader) scratchSize() int {
	switch {
	case f.frugal, f.scarce != nil && f.scarce.Load():
		return scratchHead
	case f.last <= scratchBytes/4:
		return scratchBytes
	case f.last <= batchFrame:
		return scratchBatches
	}
	return scratchHead
}

// body reads the frame of n bytes that size announced into a pooled buffer.
func (f *frameReader) body(n int) (*memory.Buffer, error) {
	f.last = n
	if f.unread() >= n {
		if err := f.watch.takeMemory(memory.RoundUp(n)); err != nil {
			return nil, err
		}
		buf := f.pool.Get(n)
		f.consume(buf.B)
		f.dropEmptyScratch()
		return buf, nil
	}
	buf, err := f.grow(n)
	if err != nil {
		return nil, err
	}
	f.earned = max(f.earned, min(n, maxEarned))
	return buf, nil
}

// grow reads a frame that has not fully arrived. Its buffer never gets larger than a
// few times the bytes received.
func (f *frameReader) grow(n int) (*memory.Buffer, error) {
	capacity := min(n, max(firstGrowth, f.unread(), f.earned))
	if err := f.watch.takeMemory(memory.RoundUp(capacity)); err != nil {
		return nil, err
	}
	buf := f.pool.Get(capacity)
	got := f.unread()
	f.consume(buf.B[:got])
	f.dropEmptyScratch()
	f.watch.frameProgress(got)
	for got < n {
		if got == capacity {
			capacity = min(n, capacity*growthFactor)
			if err := f.watch.takeMemory(memory.RoundUp(capacity) - memory.RoundUp(got)); err != nil {
				f.pool.Put(buf)
				return nil, err
			}
			bigger := f.pool.Get(capacity)
			copy(bigger.B, buf.B)
			f.pool.Put(buf)
			buf = bigger
		}
		m, err := f.read(buf.B[got:])
		if err != nil {
			f.pool.Put(buf)
			return nil, unexpectedEOF(err)
		}
		got += m
		f.watch.frameProgress(got)
	}
	return buf, nil
}

// wholeFrameUnread reports whether the next frame has fully arrived. A frame with a
// negative size counts too, since reading it fails at once.
func (f *frameReader) wholeFrameUnread() bool {
	if f.scratch == nil || f.hi-f.lo < 4 {
		return false
	}
	n := int(int32(binary.BigEndian.Uint32(f.scratch.B[f.lo:])))
	return n < 0 || f.hi-f.lo-4 >= n
}

// close returns the reader's buffer to the pool.
func (f *frameReader) close() {
	f.pool.Put(f.scratch)
	f.scratch, f.lo, f.hi, f.stashed = nil, 0, 0, 0
}

func (f *frameReader) unread() int {
	if f.scratch != nil {
		return f.hi - f.lo
	}
	return f.stashed
}

// consume moves len(dst) unread bytes to dst. The caller has checked that there are
// that many.
func (f *frameReader) consume(dst []byte) {
	if f.scratch != nil {
		f.lo += copy(dst, f.scratch.B[f.lo:f.hi])
		return
	}
	n := copy(dst, f.stash[:f.stashed])
	f.stashed = copy(f.stash[:], f.stash[n:f.stashed])
}

func (f *frameReader) dropEmptyScratch() {
	if f.scratch != nil && f.lo == f.hi {
		f.pool.Put(f.scratch)
		f.scratch, f.lo, f.hi = nil, 0, 0
	}
}

// more reads more bytes when fewer than four are unread.
func (f *frameReader) more() error {
	if f.scratch != nil { // keep the few bytes and free the buffer while waiting
		f.stashed = copy(f.stash[:], f.scratch.B[f.lo:f.hi])
		f.pool.Put(f.scratch)
		f.scratch, f.lo, f.hi = nil, 0, 0
	}
	if f.raw == nil {
		n, err := f.conn.Read(f.stash[f.stashed:])
		f.stashed += n
		return eofOnlyWhenEmpty(n, err, f.stashed)
	}
	_, err := f.read(nil)
	return eofOnlyWhenEmpty(0, err, f.stashed)
}

// read reads into dst. If dst is nil (plain sockets only), it waits until there is
// something to read and then reads into a new scratch buffer.
func (f *frameReader) read(dst []byte) (int, error) {
	if f.raw == nil {
		n, err := f.conn.Read(dst)
		if n > 0 {
			return n, nil
		}
		return 0, err
	}
	f.dst, f.n, f.err = dst, 0, nil
	err := f.raw.Read(f.ready)
	f.dst = nil
	if err == nil {
		err = f.err
	}
	return f.n, err
}

// readReady is called by the runtime's network poller. It returns false to wait until
// the socket is readable.
func (f *frameReader) readReady(fd uintptr) bool {
	dst := f.dst
	if dst == nil {
		f.scratch = f.pool.Get(f.scratchSize())
		dst = f.scratch.B[copy(f.scratch.B, f.stash[:f.stashed]):]
	}
	n, err := socket.Read(fd, dst)
	switch {
	case errors.Is(err, syscall.EAGAIN):
		f.dropScratchUnused()
		return false
	case err != nil:
		f.dropScratchUnused()
		f.err = err
	case n == 0:
		f.dropScratchUnused()
		f.err = io.EOF
	default:
		f.n = n
		if f.scratch != nil && f.dst == nil {
			f.lo, f.hi = 0, f.stashed+n
			f.stashed = 0
		}
	}
	return true
}

func (f *frameReader) dropScratchUnused() {
	if f.dst == nil {
		f.pool.Put(f.scratch)
		f.scratch = nil
	}
}

// eofOnlyWhenEmpty returns io.EOF only if the stream ended between two frames.
func eofOnlyWhenEmpty(n int, err error, unread int) error {
	if n > 0 {
		return nil
	}
	if unread > 0 {
		return unexpectedEOF(err)
	}
	return err
}

func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}
