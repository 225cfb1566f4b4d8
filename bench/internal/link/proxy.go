package link

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tidemark-io/tidemark/internal/testkit/platform"
)

const (
	readBytes = 256 << 10
	// maxHeldBytes bounds the memory of one direction. With a delay of 1 ms it allows 8 GB a second.
	maxHeldBytes = 8 << 20
)

// Addr returns the address of a port on loopback. A link reaches no other host.
func Addr(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// Serve connects each connection of l to toPort, with the delay in each direction. It returns when l fails.
// It adds the bytes of both directions to carried.
func Serve(l *net.TCPListener, toPort int, delay time.Duration, carried *atomic.Int64) error {
	for {
		near, err := l.AcceptTCP()
		if err != nil {
			return err
		}
		go join(near, toPort, delay, carried)
	}
}

// join returns when both sides have closed. If nothing listens on toPort, it closes near at once.
func join(near *net.TCPConn, toPort int, delay time.Duration, carried *atomic.Int64) {
	defer near.Close()
	far, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: toPort})
	if err != nil {
		return
	}
	defer far.Close()
	nearFd, err := detach(near)
	if err != nil {
		return
	}
	defer unix.Close(nearFd)
	farFd, err := detach(far)
	if err != nil {
		return
	}
	defer unix.Close(farFd)
	var directions sync.WaitGroup
	directions.Go(func() { forward(nearFd, farFd, delay, carried) })
	directions.Go(func() { forward(farFd, nearFd, delay, carried) })
	directions.Wait()
}

// detach closes c, and returns a blocking descriptor of its socket. Go's poller would wake a second thread for each
// packet.
func detach(c *net.TCPConn) (fd int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return -1, err
	}
	var dupErr error
	err = raw.Control(func(own uintptr) { fd, dupErr = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	if err = errors.Join(err, dupErr); err != nil {
		return -1, err
	}
	if err := errors.Join(c.Close(), unix.SetNonblock(fd, false)); err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

// forward copies one direction. The end of the stream arrives behind the last byte. After an error both directions end.
func forward(from, to int, delay time.Duration, carried *atomic.Int64) {
	if delay > 0 {
		runtime.LockOSThread() // the thread ends with the goroutine, and its priority with it
		prioritizeThread()
	}
	d := direction{from: from, to: to, delay: delay, carried: carried, buffer: make([]byte, readBytes)}
	if err := d.run(); err == nil {
		_ = unix.Shutdown(to, unix.SHUT_WR) // if the receiver is gone, the other direction notices
		return
	}
	_ = unix.Shutdown(from, unix.SHUT_RDWR)
	_ = unix.Shutdown(to, unix.SHUT_RDWR)
}

// prioritizeThread makes the sleeps of this thread precise, and reports whether it has got a real-time priority.
func prioritizeThread() bool {
	platform.DropTimerSlack()
	return platform.SetRealTime() == nil
}

// HasPriority reports whether the kernel grants the threads of a link their real-time priority.
func HasPriority() bool {
	granted := make(chan bool)
	go func() {
		runtime.LockOSThread()
		granted <- prioritizeThread()
	}()
	return <-granted
}

// direction is one direction of a connection. It goes on reading while earlier bytes wait, so delays do not add up.
type direction struct {
	from, to  int
	delay     time.Duration
	carried   *atomic.Int64
	buffer    []byte
	held      []chunk // the oldest first
	heldBytes int
	ended     bool // the sender has closed its side
}

// chunk is what one read has returned.
type chunk struct {
	bytes []byte
	due   time.Time
}

func (d *direction) run() error {
	for !d.ended || len(d.held) > 0 {
		readable, err := d.await()
		if err == nil && readable {
			err = d.read()
		}
		if err == nil {
			err = d.writeDue()
		}
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
	}
	return nil
}

// await sleeps until there is something to read, or the oldest chunk is due.
func (d *direction) await() (readable bool, err error) {
	var watched []unix.PollFd
	if !d.ended && d.heldBytes < maxHeldBytes {
		watched = []unix.PollFd{{Fd: int32(d.from), Events: unix.POLLIN}}
	}
	var timeout *unix.Timespec
	if len(d.held) > 0 {
		timeout = new(unix.NsecToTimespec(max(int64(time.Until(d.held[0].due)), 0)))
	}
	n, err := platform.Poll(watched, timeout)
	return n > 0, err
}

func (d *direction) read() error {
	due := time.Now().Add(d.delay)
	n, err := unix.Read(d.from, d.buffer)
	if err != nil {
		return err
	}
	d.ended = n == 0
	d.held = append(d.held, chunk{bytes: append([]byte(nil), d.buffer[:n]...), due: due})
	d.heldBytes += n
	d.carried.Add(int64(n))
	return nil
}

func (d *direction) writeDue() error {
	for len(d.held) > 0 && !time.Now().Before(d.held[0].due) {
		oldest := &d.held[0]
		for len(oldest.bytes) > 0 {
			n, err := unix.Write(d.to, oldest.bytes)
			if err != nil {
				return err
			}
			if n == 0 {
				return io.ErrShortWrite
			}
			oldest.bytes = oldest.bytes[n:]
			d.heldBytes -= n
		}
		d.held = d.held[1:]
	}
	return nil
}
