package network

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/wire"
)

const sendfileSupported = true

// fileSend moves a file range to the socket with sendfile(2). It passes an explicit
// offset, so any number of fetches can share one descriptor. net.TCPConn.ReadFrom would
// use the descriptor's own position and lock it.
type fileSend struct {
	s     *sender
	in    int
	timed vfs.Timed // the file, if its calls are timed
	off   int64
	want  int
	n     int
	err   error
	step  func(fd uintptr) bool // ready, bound once to save allocations
}

func (f *fileSend) init(s *sender) {
	f.s = s
	f.step = f.ready
}

// send sends a range of the file with descriptor fd.
func (f *fileSend) send(fd uintptr, r wire.Range) error {
	f.in, f.off = int(fd), r.Pos
	f.timed, _ = r.File.(vfs.Timed)
	defer func() { f.timed = nil }()
	for n := r.Len; n > 0; {
		f.want, f.n, f.err = min(n, sendfileChunk), 0, nil
		f.s.armWrite()
		err := f.s.c.raw.Write(f.step)
		if err == nil {
			err = f.err
		}
		if err != nil {
			return fmt.Errorf("send a segment from %d: %w", f.off, err)
		}
		if f.n == 0 { // the file is shorter than the range
			return fmt.Errorf("send a segment from %d: %w", f.off, io.ErrUnexpectedEOF)
		}
		n -= f.n
	}
	return nil
}

// ready is called by the runtime's network poller. It returns false to wait until the
// socket accepts more. sendfile blocks a thread while it reads a page from disk, so the
// number of concurrent calls is limited.
func (f *fileSend) ready(out uintptr) bool {
	slots := f.s.c.srv.sendfiles
	for {
		slots <- struct{}{}
		n, err := f.sendfile(int(out))
		<-slots
		switch {
		case err == nil:
			f.n = n
		case errors.Is(err, unix.EINTR):
			continue
		case errors.Is(err, unix.EAGAIN):
			return false
		default:
			f.err = err
		}
		return true
	}
}

// sendfile is the system call. The socket never blocks it, so all its time is the disk's.
func (f *fileSend) sendfile(out int) (int, error) {
	if f.timed != nil {
		defer f.timed.EndCall(f.timed.BeginCall("a read"))
	}
	return unix.Sendfile(out, f.in, &f.off, f.want)
}

// moreSend writes bytes that are followed by a file range. MSG_MORE lets the kernel put
// the header of an answer and the first records into one TCP segment.
type moreSend struct {
	vec  [][]byte
	err  error
	step func(fd uintptr) bool
}

func (m *moreSend) init() { m.step = m.ready }

func (m *moreSend) send(raw syscall.RawConn, vec [][]byte) error {
	m.vec, m.err = vec, nil
	err := raw.Write(m.step)
	m.vec = nil
	if err == nil {
		err = m.err
	}
	return err
}

func (m *moreSend) ready(fd uintptr) bool {
	for len(m.vec) > 0 {
		n, err := unix.SendmsgBuffers(int(fd), m.vec, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL)
		switch err {
		case nil:
			m.advance(n)
		case unix.EINTR:
		case unix.EAGAIN:
			return false
		default:
			m.err = err
			return true
		}
	}
	return true
}

// advance drops the first n bytes of vec. It changes vec's elements; the sender drops
// them after the flush anyway.
func (m *moreSend) advance(n int) {
	for len(m.vec) > 0 && n >= len(m.vec[0]) {
		n -= len(m.vec[0])
		m.vec = m.vec[1:]
	}
	if n > 0 {
		m.vec[0] = m.vec[0][n:]
	}
}
