package consume

import (
	"context"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// pipe is an output whose reader may go away at any time, as head does. A write to it succeeds before anybody
// has read the bytes.
type pipe struct {
	file *os.File
	fifo bool // and no socket
}

// pipeOf returns nil for an output that keeps what it takes, such as a file or a terminal.
func pipeOf(out io.Writer) *pipe {
	f, ok := out.(*os.File)
	if !ok {
		return nil
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeSocket) == 0 {
		return nil
	}
	return &pipe{f, info.Mode()&os.ModeNamedPipe != 0}
}

// look reports whether the reader has gone, and whether bytes are known to wait for it.
func (p *pipe) look() (closed, unread bool) {
	conn, err := p.file.SyscallConn()
	if err == nil {
		err = conn.Control(func(fd uintptr) {
			fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
			_, err := unix.Poll(fds, 0)
			closed = err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0
			unread = p.fifo && hasUnread(int(fd)) // second, so that it is final if the pipe is closed
		})
	}
	return closed || err != nil, unread
}

// closed is false for a nil pipe.
func (p *pipe) closed() bool {
	if p == nil {
		return false
	}
	closed, _ := p.look()
	return closed
}

// lookEvery is the longest time between two looks at a pipe.
const lookEvery = 50 * time.Millisecond

// watch calls gone when the reader has gone, or when ctx ends.
func (p *pipe) watch(ctx context.Context, gone func()) {
	defer gone()
	_ = wait.Until(ctx, lookEvery, func() (bool, error) { return p.closed(), nil })
}

// renewEvery is well below the shortest lock that a broker allows by default, which is 15 seconds.
const renewEvery = 5 * time.Second

// awaitRead reports whether the reader has taken all that was written. It calls renew while it waits.
func (p *pipe) awaitRead(ctx context.Context, renew func()) bool {
	backoff := wait.Backoff{Min: 50 * time.Microsecond, Max: lookEvery}
	for renewed := time.Now(); ; {
		if closed, unread := p.look(); !unread || closed || ctx.Err() != nil {
			return !unread
		}
		if time.Since(renewed) > renewEvery {
			renew()
			renewed = time.Now()
		}
		_ = wait.Sleep(ctx, backoff.Next())
	}
}
