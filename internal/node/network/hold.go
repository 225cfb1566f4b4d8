package network

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// holdShare is the part of the memory for requests that held ones may have: a quarter.
	holdShare = 4
	// probeAfter is the delay from which on a client may have given its request up.
	probeAfter = time.Second
	// probeTime is how long the reset of a closed socket may take to come back.
	probeTime = 100 * time.Millisecond
)

var (
	errGaveUp    = errors.New("the client has closed the connection while its quota held a request back")
	errLongProbe = errors.New("the response to a request that was held back has 16 MiB or more")
)

// Hold calls await, which keeps r and the requests behind it waiting. Its context ends after limit, or when the
// connection stops. Hold does not call await if the held requests of all connections have too much memory already.
// Call it while Handle runs.
func (r *Request) Hold(limit time.Duration, await func(context.Context)) {
	c := r.Conn
	sizeBytes := int64(r.sizeBytes + r.heapBytes)
	heldBytes := c.srv.heldBytes.Add(sizeBytes)
	defer c.srv.heldBytes.Add(-sizeBytes)
	if heldBytes > c.srv.opts.RequestMemoryBytes/holdShare {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	c.mu.Lock()
	c.endHold = cancel
	if c.stopping {
		cancel()
	}
	c.mu.Unlock()
	since := time.Now()
	await(ctx)
	r.wasHeld(time.Since(since))
}

// wasHeld moves a time from the handling of r to its throttling.
func (r *Request) wasHeld(d time.Duration) {
	c := r.Conn
	c.delayed += d
	c.mu.Lock()
	defer c.mu.Unlock()
	r.held += d
	r.startedAt = r.startedAt.Add(d)
}

// ClientGaveUp reports whether the client has closed the connection while a pause or Hold delayed r, and then ends the
// connection. Such a client has timed out and sends r again, so carrying r out would do it twice. Call it while Handle
// runs, and only for a request that gets a response.
//
// Reading does not reveal the close: it waits in the client's kernel, behind the requests that we have not read. But a
// closed socket answers any byte with a reset. So the first byte of the response leaves early. It belongs to the size,
// and is 0.
func (r *Request) ClientGaveUp() bool {
	c := r.Conn
	tcp, isTCP := c.sock.(*net.TCPConn)
	if c.delayed < probeAfter || !isTCP || !c.takeIdleSender() {
		return false
	}
	since := time.Now()
	r.sentBytes = 1
	err := c.sendProbe()
	if err == nil {
		err = wait.Sleep(c.ctx, probeTime)
	}
	r.wasHeld(time.Since(since))
	if err == nil && socketOption(tcp, syscall.SO_ERROR) == 0 {
		return false
	}
	c.die(ReasonClientClosed, errGaveUp)
	return true
}

// takeIdleSender sets writing if all responses before that of the current request have left.
func (c *Conn) takeIdleSender() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.writing || c.inFlight > 1 {
		return false
	}
	c.writing = true
	return true
}

// sendProbe writes a 0 and clears writing. No answer can have become writable meanwhile, because the only request is
// the current one.
func (c *Conn) sendProbe() error {
	err := c.send.bytes([]byte{0})
	if err == nil {
		err = c.send.flush(false)
	}
	c.send.due.Store(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writing = false
	return err
}

// head adds the first piece of r's response to the next write, without what ClientGaveUp has sent of it.
func (s *sender) head(r *Request, b []byte) error {
	if r.sentBytes > 0 && b[0] != 0 {
		return errLongProbe
	}
	return s.bytes(b[r.sentBytes:])
}

// FixReceiveBuffer keeps the system from growing the receive buffer beyond socket.receive.buffer.bytes. It is for a
// client with a quota: a larger buffer would take more of its requests than are read within their timeout.
func (c *Conn) FixReceiveBuffer() {
	if c.bufferFixed.Swap(true) {
		return
	}
	if tcp, ok := c.sock.(*net.TCPConn); ok && c.srv.opts.ReceiveBufferBytes > 0 {
		tcp.SetReadBuffer(c.srv.opts.ReceiveBufferBytes)
	}
}
