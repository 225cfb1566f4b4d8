package floor

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
)

const (
	// socketBufferBytes hold a Java producer's five default requests, so that they share one read and one write.
	socketBufferBytes = 128 << 10
	maxFrameBytes     = 4 << 20
	// maxInFlight requests of a connection wait for their responses. Further ones stay in the socket.
	maxInFlight = 64
)

// Server is one node of a floor.
type Server struct {
	// Journal is nil for a floor without a disk.
	Journal *Journal
	// Followers are the addresses of other floors.
	Followers []string

	topics topics
}

// Serve handles the connections of l, and returns when l fails.
func (s *Server) Serve(l net.Listener) error {
	for {
		nc, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			c := &connection{s: s, client: newStream(nc), pending: make(chan pending, maxInFlight)}
			if err := c.run(); !errors.Is(err, io.EOF) {
				slog.Warn("a connection to the floor ended", "error", err)
			}
		}()
	}
}

// stream is a buffered connection that carries frames.
type stream struct {
	nc    net.Conn
	in    *bufio.Reader
	out   *bufio.Writer
	frame []byte
}

func newStream(nc net.Conn) *stream {
	return &stream{nc: nc, in: bufio.NewReaderSize(nc, socketBufferBytes), out: bufio.NewWriterSize(nc, socketBufferBytes)}
}

// read returns the next frame with its size prefix. It is valid until the next call.
func (s *stream) read() ([]byte, error) {
	prefix, err := s.in.Peek(4)
	if err != nil {
		return nil, err
	}
	sizeBytes := 4 + int(binary.BigEndian.Uint32(prefix))
	if sizeBytes > maxFrameBytes {
		return nil, fmt.Errorf("a frame has %d bytes, and the limit is %d", sizeBytes, maxFrameBytes)
	}
	s.frame = slices.Grow(s.frame[:0], sizeBytes)[:sizeBytes]
	_, err = io.ReadFull(s.in, s.frame)
	return s.frame, err
}

// connection serves one client. It has its own connections to the followers, so their responses arrive in its order.
type connection struct {
	s         *Server
	client    *stream
	followers []*stream // dialed at the first Produce
	pending   chan pending
}

// pending is a response, and what it waits for.
type pending struct {
	response  []byte
	group     *group
	followers []*stream
}

func (c *connection) run() error {
	responded := make(chan error, 1)
	go func() {
		responded <- c.respond()
		_ = c.client.nc.Close() // ends receive
		for range c.pending {   // which may be blocked on this channel
		}
	}()
	err := c.receive()
	close(c.pending)
	err = errors.Join(err, <-responded)
	for _, f := range c.followers {
		_ = f.nc.Close() // nothing is in flight
	}
	return err
}

func (c *connection) receive() error {
	for {
		frame, err := c.client.read()
		if err != nil {
			return err
		}
		response, isProduce, err := c.s.topics.answer(frame, c.client.nc.LocalAddr())
		if err != nil {
			return err
		}
		p := pending{response: response}
		if isProduce {
			if err := c.store(frame, &p); err != nil {
				return err
			}
		}
		// Requests that arrived together share a write. A full queue drains only after that write.
		if c.client.in.Buffered() == 0 || len(c.pending) == maxInFlight {
			if err := c.flush(); err != nil {
				return err
			}
		}
		c.pending <- p
	}
}

// store buffers a Produce request for the journal and the followers.
func (c *connection) store(frame []byte, p *pending) (err error) {
	for _, addr := range c.s.Followers[len(c.followers):] {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			return err
		}
		c.followers = append(c.followers, newStream(nc))
	}
	p.followers = c.followers
	for _, f := range c.followers {
		if _, err := f.out.Write(frame); err != nil {
			return err
		}
	}
	if c.s.Journal != nil {
		p.group, err = c.s.Journal.add(frame)
	}
	return err
}

func (c *connection) flush() error {
	for _, f := range c.followers {
		if err := f.out.Flush(); err != nil {
			return err
		}
	}
	if c.s.Journal != nil {
		c.s.Journal.commit()
	}
	return nil
}

// respond sends the responses in order. It buffers them until it has to wait, so a group's responses share a write.
func (c *connection) respond() error {
	out := c.client.out
	for p := range c.pending {
		if !p.isReady() {
			if err := out.Flush(); err != nil {
				return err
			}
		}
		if err := p.await(); err != nil {
			return err
		}
		if _, err := out.Write(p.response); err != nil {
			return err
		}
		if len(c.pending) == 0 {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p pending) isReady() bool {
	if p.group != nil {
		select {
		case <-p.group.done:
		default:
			return false
		}
	}
	return !slices.ContainsFunc(p.followers, func(f *stream) bool { return f.in.Buffered() == 0 })
}

func (p pending) await() error {
	for _, f := range p.followers {
		if _, err := f.read(); err != nil {
			return fmt.Errorf("follower %s: %w", f.nc.RemoteAddr(), err)
		}
	}
	if p.group == nil {
		return nil
	}
	<-p.group.done
	return p.group.err
}
