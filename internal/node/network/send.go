package network

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/socket"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

const (
	// flushBytes limits one write. The write deadline then requires progress, not that
	// the client reads a whole answer in time. Smaller writes wake the receiver more
	// often: 64 KiB cost twice the CPU (BenchmarkFetchPath). One write fits two pieces
	// of copyBytes and the headers around them.
	flushBytes = 2*copyBytes + headRoom
	// headRoom is the space for the headers before the pieces of one write.
	headRoom = 4 << 10
	// wrappedFlushBytes is the limit for TLS. While the client does not read, only the
	// encrypted bytes are held: the plain copies are freed before the write.
	wrappedFlushBytes = 128<<10 + headRoom
	// joinBelow is the smallest piece that gets TLS records of its own. Smaller pieces
	// are joined.
	joinBelow = 4 << 10
	// copyBytes is the largest piece of a file range that is copied at once.
	copyBytes = 128 << 10
	// scarceCopyBytes is the largest piece while the copies of all connections exceed Options.ResponseMemoryBytes. A
	// connection then holds no more than that while its client does not read.
	scarceCopyBytes = 16 << 10
	// maxPieces limits the pieces of one write. The kernel accepts 1024.
	maxPieces = 512
	// sendfileChunk limits one sendfile call.
	sendfileChunk = 1 << 20
)

// sendfileMin is the smallest range sent with sendfile. Smaller ranges are read into a
// pooled buffer and written together with their neighbours.
var sendfileMin = 64 << 10

// path is the way a file range gets to the socket.
type path int8

const (
	pathCopy     path = iota // read into a pooled buffer, then write
	pathSendfile             // the kernel moves pages to the socket
)

// choosePath decides how to send the file range r.
//
// sendfile needs a plain socket (no TLS or in-memory pipe) and a file with a
// descriptor. Small ranges are cheaper to copy. On loopback there is no network card to
// take the pages: sendfile passes them on in pieces of 64 KiB, and each piece wakes the
// receiver. There, copying costs a third to a half less CPU up to 256 KiB
// (BenchmarkFetchPath), and a third more at 1 MiB, Kafka's default of
// max.partition.fetch.bytes (bench/README.md).
func choosePath(c *Conn, r wire.Range) (p path, fd uintptr) {
	if !sendfileSupported || c.raw == nil || r.Len < sendfileMin || c.remote.Addr().IsLoopback() && r.Len < sendfileLoopbackMin {
		return pathCopy, 0
	}
	fd, ok := r.File.Fd()
	if !ok {
		return pathCopy, 0
	}
	return pathSendfile, fd
}

// sendfileLoopbackMin is sendfileMin for loopback. Tests and the benchmark lower it to
// use sendfile for smaller ranges.
var sendfileLoopbackMin = 512 << 10

// sender writes answers to one connection. Only the goroutine that set Conn.writing
// uses it.
type sender struct {
	c           *Conn
	batch       []*Request
	vec         [][]byte // gathered but not written yet
	vecBytes    int
	limit       int              // largest vecBytes
	copies      []*memory.Buffer // pooled buffers that vec points into
	copiedBytes int              // their size, which Server.copyBytes includes
	deadline    time.Time        // deadline of the socket's writes
	// due is when the write that is under way becomes overdue, in nanoseconds since the server's start, or else 0.
	// watchPressure reads it.
	due atomic.Int64

	file fileSend
	more moreSend
}

func (s *sender) init(c *Conn) {
	s.c, s.limit = c, flushBytes
	if c.raw == nil {
		s.limit = wrappedFlushBytes
	}
	s.file.init(s)
	s.more.init()
}

// responses writes the answers of batch in order and sets their bytesOut.
func (s *sender) responses(batch []*Request) error {
	defer s.due.Store(0)
	defer s.forget()
	for _, r := range batch {
		if err := s.response(r); err != nil {
			return err
		}
	}
	return s.flush(false)
}

func (s *sender) response(r *Request) error {
	switch {
	case r.resp != nil:
		r.bytesOut = len(r.resp.B)
		return s.head(r, r.resp.B)
	case r.hasPayload:
		r.bytesOut = r.payload.SizeBytes() + len(r.sizePrefix)
		if err := s.head(r, r.sizePrefix[:]); err != nil {
			return err
		}
		for c := range r.payload.Chunks() {
			if err := s.chunk(c); err != nil {
				return err
			}
		}
	}
	return nil
}

// memoryFile is a wire.RangeFile whose content is at hand until it is released, so it needs no copy. The blocks from
// tiered storage are such files.
type memoryFile interface{ Content() []byte }

func (s *sender) chunk(c wire.Chunk) error {
	if c.Range.File == nil {
		return s.bytes(c.Bytes)
	}
	if f, ok := c.Range.File.(memoryFile); ok {
		return s.bytes(f.Content()[c.Range.Pos:][:c.Range.Len])
	}
	how, fd := choosePath(s.c, c.Range)
	if how == pathCopy {
		return s.copyRange(c.Range)
	}
	if err := s.flush(true); err != nil {
		return err
	}
	return s.file.send(fd, c.Range)
}

// bytes adds b to the next write. b must not change until the flush.
func (s *sender) bytes(b []byte) error {
	for len(b) > 0 {
		n := min(len(b), s.limit-s.vecBytes)
		s.vec = append(s.vec, b[:n])
		s.vecBytes += n
		b = b[n:]
		if s.vecBytes == s.limit || len(s.vec) == maxPieces {
			if err := s.flush(false); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *sender) copyRange(r wire.Range) error {
	for done := 0; done < r.Len; {
		piece := min(r.Len-done, copyBytes, s.limit-headRoom)
		scarce := s.c.srv.copyBytes.Load() > s.c.srv.opts.ResponseMemoryBytes
		if scarce {
			piece = min(piece, scarceCopyBytes)
		}
		// Without the first flush, all following pieces would be small.
		if piece > s.limit-s.vecBytes || scarce && s.copiedBytes+piece > scarceCopyBytes {
			if err := s.flush(false); err != nil {
				return err
			}
		}
		buf := s.c.srv.pool.Get(piece)
		s.copies = append(s.copies, buf)
		s.copiedBytes += cap(buf.B)
		s.c.srv.copyBytes.Add(int64(cap(buf.B)))
		n, err := r.File.ReadAt(buf.B, r.Pos+int64(done))
		if n < len(buf.B) {
			if err == nil || errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return fmt.Errorf("read %d bytes of a segment at %d: %w", len(buf.B), r.Pos+int64(done), err)
		}
		if err := s.bytes(buf.B); err != nil {
			return err
		}
		done += n
	}
	return nil
}

// flush writes what is gathered. more is true if a file range follows; the kernel may
// then wait for it to fill a TCP segment.
func (s *sender) flush(more bool) error {
	if s.vecBytes == 0 {
		return nil
	}
	s.armWrite()
	err := s.write(more)
	s.forget()
	return err
}

func (s *sender) write(more bool) error {
	switch {
	case s.c.wrap != nil:
		return s.writeWrapped()
	case s.c.raw == nil:
		return s.writeJoined(s.vec)
	case more && sendfileSupported:
		return s.more.send(s.c.raw, s.vec)
	case len(s.vec) == 1:
		_, err := s.c.nc.Write(s.vec[0])
		return err
	}
	return socket.WriteBuffers(s.c.nc, s.vec)
}

// writeWrapped encrypts what is gathered and writes it to the socket at once.
// crypto/tls makes separate records for every write, so small neighbours are joined
// first.
func (s *sender) writeWrapped() error {
	if s.vecBytes <= recordBytes {
		return s.writeJoined(s.vec)
	}
	s.c.wrap.hold(s.vecBytes, len(s.vec))
	var err error
	for vec := s.vec; len(vec) > 0 && err == nil; {
		n := 1
		for len(vec[0]) < joinBelow && n < len(vec) && len(vec[n]) < joinBelow {
			n++
		}
		err = s.writeJoined(vec[:n])
		vec = vec[n:]
	}
	s.forget()
	return errors.Join(err, s.c.wrap.release())
}

// writeJoined copies several pieces into one write, for connections without writev.
func (s *sender) writeJoined(vec [][]byte) error {
	if len(vec) == 1 {
		_, err := s.c.nc.Write(vec[0])
		return err
	}
	n := 0
	for _, v := range vec {
		n += len(v)
	}
	buf := s.c.srv.pool.Get(n)
	defer s.c.srv.pool.Put(buf)
	b := buf.B[:0]
	for _, v := range vec {
		b = append(b, v...)
	}
	_, err := s.c.nc.Write(b)
	return err
}

// forget drops what is gathered and returns the copies to the pool.
func (s *sender) forget() {
	for i, b := range s.copies {
		s.c.srv.pool.Put(b)
		s.copies[i] = nil
	}
	if s.copiedBytes > 0 {
		s.c.srv.copyBytes.Add(int64(-s.copiedBytes))
		s.copiedBytes = 0
	}
	clear(s.vec)
	s.vec, s.copies, s.vecBytes = s.vec[:0], s.copies[:0], 0
}

// armWrite sets the deadline of the next write. A write has the idle time. Kafka would begin
// that again with each byte that the client reads, so a short idle time does not apply here.
//
// armWrite sets the deadline a minute later than that, and so moves it only once a minute.
// Setting a timer for each small answer would cost more than the answer.
func (s *sender) armWrite() {
	srv := s.c.srv
	now := time.Now()
	s.due.Store(int64(now.Sub(srv.started) + srv.opts.WriteTimeout))
	limit := max(srv.opts.MaxIdle, DefaultMaxIdle)
	if s.deadline.Sub(now) < limit {
		s.deadline = now.Add(limit + time.Minute)
		s.c.nc.SetWriteDeadline(s.deadline)
	}
}
