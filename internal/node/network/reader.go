package network

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/wire"
)

// lingerTime and lingerBytes limit how long the server keeps reading after the last
// answer of a connection that it ends. Closing a socket with unread bytes resets it,
// and the client may then lose the answer. A client that does nothing may not notice
// the end for minutes, so each connection can delay a restart by lingerTime. Only tests
// change lingerTime.
var lingerTime = 250 * time.Millisecond

const lingerBytes = 1 << 20

// run is the reader goroutine. It serves the connection from its first byte to its end.
func (c *Conn) run() {
	defer c.srv.wg.Done()
	defer c.srv.forget(c)
	defer c.reader.close()
	defer c.abandonLogin()
	defer c.recoverPanic()
	c.armRead(c.idleEnd(c.acceptedAt))
	err := c.shakeHands()
	var refused *handshakeError
	if errors.As(err, &refused) {
		c.lingerAfterHandshake()
	}
	if err == nil {
		err = c.readLoop()
	} else {
		err = c.stoppedOr(err)
	}
	if errors.Is(err, errStopReading) {
		c.windDown()
		return
	}
	c.die(c.reasonOf(err), err)
}

// readLoop reads and handles requests until the connection has to end.
func (c *Conn) readLoop() error {
	for {
		n, err := c.reader.size()
		if err != nil {
			return c.stoppedOr(err)
		}
		if !c.greeted.Load() {
			c.greeted.Store(true)
		}
		c.waited, c.delayed = 0, 0
		if err := c.introduceUnread(n); err != nil {
			return err
		}
		if err := c.waitForSlot(n); err != nil {
			return err
		}
		r := &Request{Conn: c, Identity: c.Identity()}
		if err := c.readRequest(r, n); err != nil {
			c.forget(r)
			return c.stoppedOr(err)
		}
		if !c.beginHandle(r) {
			c.forget(r)
			return errStopReading
		}
		c.handle(r)
		c.releaseUnauthenticated()
	}
}

// stoppedOr returns errStopReading if err is the timeout by which stopReading woke the
// read. Otherwise it returns err.
func (c *Conn) stoppedOr(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.stopping && !c.dead && isTimeout(err) {
		return errStopReading
	}
	return err
}

// waitForSlot waits until the connection's limits allow one more request of n bytes.
// One request is always allowed, whatever its size. While we wait and do not read, TCP
// slows the client down.
func (c *Conn) waitForSlot(n int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var since time.Time
	for !c.stopping && c.inFlight > 0 && c.mustWait(n) {
		if since.IsZero() {
			since = time.Now()
		}
		c.changed.Wait()
	}
	if !since.IsZero() {
		c.waited += time.Since(since)
	}
	c.waitOutPause() // last, because the answer that has made room may have begun one
	if c.stopping {
		return errStopReading
	}
	return nil
}

// waitOutPause waits until the pause of a throttled client is over. The caller holds mu.
func (c *Conn) waitOutPause() {
	for !c.stopping && !c.pausedUntil.IsZero() {
		left := time.Until(c.pausedUntil)
		if left <= 0 {
			c.pausedUntil = time.Time{}
			return
		}
		t := time.AfterFunc(left, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.changed.Broadcast()
		})
		since := time.Now()
		c.changed.Wait() // an answer to an earlier request may prolong the pause
		c.delayed += time.Since(since)
		t.Stop()
	}
}

// mustWait reports whether n more bytes would exceed a limit. The limit for the
// responses of all connections stops only connections that have unread responses
// themselves. Each of them is woken when its own responses leave. The caller holds mu.
func (c *Conn) mustWait(n int) bool {
	o := &c.srv.opts
	return c.silence.limit > 0 && c.inFlight >= c.silence.limit || c.inFlight >= o.MaxInFlight ||
		c.reqBytes+n > o.ConnRequestBytes || c.respBytes > o.ConnResponseBytes ||
		c.respBytes > 0 && c.srv.respBytes.Load() > o.ResponseMemoryBytes
}

// readRequest reads the frame of n bytes, parses its header, and charges the memory
// that decoding its body may need.
func (c *Conn) readRequest(r *Request, n int) error {
	c.pending = &r.mem
	r.mem.all.handled.Store(false)
	r.mem.small = n <= smallRequest
	r.mem.urgent = c.mayBeFromBroker(n)
	frame, err := c.reader.body(n)
	if err != nil {
		return err
	}
	r.frame, r.sizeBytes = frame, n+4
	r.ReceivedAt = time.Now()
	c.silence.noteFrame(r.ReceivedAt)
	c.frameDone(r.ReceivedAt)
	if c.bare() {
		r.Header, r.Body = wire.RequestHeader{Key: int16(kmsg.SASLAuthenticate), ClientID: c.clientID}, frame.B
	} else if r.Header, r.Body, err = wire.ParseNextRequestHeader(frame.B, c.clientID); err != nil {
		return &badRequestError{err}
	}
	if err := c.introduce(r.Header.ClientID); err != nil {
		return err
	}
	if err := c.admitRequest(r); err != nil {
		return err
	}
	c.noteClient(r.Header)
	cost := wire.Estimate(r.Header, r.Body)
	r.heapBytes = cost.HeapBytes
	if cost.KeepsFrame {
		r.frame = nil // the garbage collector frees it
	}
	if err := c.takeDecoded(r.heapBytes); err != nil {
		return err
	}
	r.queued = c.waited
	c.pipelined = c.reader.wholeFrameUnread()
	return nil
}

// frameDone replaces the read deadline of the frame by that of an idle connection.
func (c *Conn) frameDone(now time.Time) {
	c.touch(now)
	if c.inFrame {
		c.inFrame = false
		c.setArriving(arrival{})
		c.armRead(c.idleEnd(now))
	}
}

// handle runs the Handler.
func (c *Conn) handle(r *Request) {
	r.startedAt = r.ReceivedAt
	if c.waited > 0 {
		r.startedAt = time.Now()
	}
	if !c.handleLogin(r) {
		r.mem.all.handled.Store(true)
		c.srv.handler.Handle(c.ctx, r)
	}
	c.endHandle(r)
}

// forget frees what a request holds that never reached the Handler.
func (c *Conn) forget(r *Request) {
	c.srv.pool.Put(r.frame)
	r.frame = nil
	c.srv.memory.release(&r.mem)
}

// idleExpired is called when no byte has arrived before the read deadline. It ends an
// idle connection and otherwise sets a new deadline.
func (c *Conn) idleExpired(err error) error {
	o := &c.srv.opts
	c.mu.Lock()
	busy, stopping := c.inFlight > 0, c.stopping
	c.mu.Unlock()
	if stopping {
		return err
	}
	now := time.Now()
	idleAt := c.srv.started.Add(time.Duration(c.lastActive.Load())).Add(o.MaxIdle)
	if busy {
		idleAt = now.Add(o.MaxIdle) // the client waits for us
	}
	if !idleAt.After(now) {
		return &deadlineError{ReasonIdle, "idle"}
	}
	if token := c.login.credentialEnd; !token.IsZero() && token.Before(idleAt) {
		switch {
		case token.After(now):
			idleAt = token
		case busy || c.login.underWay():
			idleAt = now.Add(time.Second) // it gets its answers, or ends the login that it has begun
		default:
			return &deadlineError{ReasonSessionExpired, "the client's token has expired"}
		}
	}
	c.armRead(idleAt)
	return nil
}

// frameProgress is called in the middle of a frame, of which got bytes have arrived. The next
// byte has the idle time.
//
// A frame is overdue (overdue.go) after Stall. Each byte postpones that by the time that it may
// take at MinBytesPerSecond, but never to more than Stall from now. Without that bound a client
// could send much of a large request at once, and then hold its memory for minutes with a
// byte now and then.
func (c *Conn) frameProgress(got int) {
	o := &c.srv.opts
	now := time.Now()
	if !c.inFrame {
		c.inFrame, c.frameGot, c.frameDue = true, 0, now.Add(o.Stall)
		c.frames++
	}
	c.frameDue = c.frameDue.Add(time.Duration(got-c.frameGot) * time.Second / time.Duration(o.MinBytesPerSecond))
	c.frameGot = got
	if latest := now.Add(o.Stall); latest.Before(c.frameDue) {
		c.frameDue = latest
	}
	c.setArriving(arrival{number: c.frames, size: c.reader.last, got: got, due: c.frameDue})
	c.armRead(now.Add(o.MaxIdle))
}

// setArriving tells shedSlow and watchPressure how much of a frame has arrived.
func (c *Conn) setArriving(a arrival) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arriving = a
}

// takeMemory charges n bytes for the frame being read and waits for them if necessary.
func (c *Conn) takeMemory(n int) error {
	if c.login.unauthenticated {
		return c.takeUnauthenticated(n)
	}
	m := &c.srv.memory
	if m.tryTake(c.pending, int64(n)) {
		return nil
	}
	if c.inFrame {
		c.setArriving(arrival{number: c.frames, size: c.reader.last, got: c.frameGot, blocked: true})
	}
	c.srv.watchSlow()
	since := time.Now()
	if !m.take(c.pending, int64(n), c.done) {
		return ErrClosed
	}
	waited := max(time.Since(since), 1)
	c.waited += waited
	if c.inFrame {
		c.frameDue = c.frameDue.Add(waited) // the client could not help it
		c.frames++                          // so its speed is measured anew
		c.frameProgress(c.frameGot)
	}
	return nil
}

// windDown waits until every request is answered. Then it closes the connection in a
// way that lets the last answer arrive.
func (c *Conn) windDown() {
	c.mu.Lock()
	for !c.dead && !c.muted && c.inFlight > 0 {
		c.changed.Wait()
	}
	dead, reason, err := c.dead, c.reason, c.reasonErr
	reset := c.young && reason.ours()
	c.mu.Unlock()
	if !dead && !reset {
		c.linger()
	}
	c.die(reason, err)
}

// linger sends FIN, then reads and drops what the client had already sent. See
// lingerTime.
func (c *Conn) linger() {
	deadline := c.srv.started.Add(time.Duration(c.lastActive.Load())).Add(lingerTime)
	if !deadline.After(time.Now()) {
		return // the answer arrived long ago
	}
	c.nc.SetWriteDeadline(deadline)
	if t, ok := c.nc.(*tls.Conn); ok {
		t.CloseWrite()
	}
	tcp, ok := c.sock.(*net.TCPConn)
	if !ok {
		return
	}
	tcp.CloseWrite()
	c.nc.SetReadDeadline(deadline)
	c.readOn(tcp)
}

// readOn reads and drops at most lingerBytes until the deadline.
func (c *Conn) readOn(from io.Reader) {
	buf := c.srv.pool.Get(copyBytes)
	defer c.srv.pool.Put(buf)
	for left := lingerBytes; left > 0; {
		n, err := from.Read(buf.B)
		if err != nil {
			return
		}
		left -= n
	}
}

// recoverPanic ends the connection after a panic in its Handler or in the code around
// it.
func (c *Conn) recoverPanic() {
	p := recover()
	if p == nil {
		return
	}
	c.srv.panicked("handler", c, p, debug.Stack())
	c.mu.Lock()
	r := c.current
	c.current = nil
	mine := false
	if r != nil {
		mine = r.state != slotPending && (c.dead || c.muted) // see endHandle
		r.handledAt = time.Now()
		r.frame, r.Body = nil, nil // not pooled: another goroutine may use Body
	}
	c.mu.Unlock()
	c.die(ReasonPanic, nil)
	if c.pending != nil {
		c.srv.memory.release(c.pending)
	}
	if r != nil && r.claimed.CompareAndSwap(false, true) {
		r.answeredAt = r.handledAt
		mine = true
	}
	if mine {
		c.finish(r)
	}
}

// deadlineError reports that a client missed one of our deadlines, or another demand.
type deadlineError struct {
	reason Reason
	what   string
}

func (e *deadlineError) Error() string { return e.what }

// badRequestError reports a frame whose header cannot be parsed.
type badRequestError struct{ err error }

func (e *badRequestError) Error() string { return e.err.Error() }
func (e *badRequestError) Unwrap() error { return e.err }

// reasonOf returns the Reason for a read error.
func (c *Conn) reasonOf(err error) Reason {
	var (
		deadline *deadlineError
		shake    *handshakeError
		size     *frameSizeError
		bad      *badRequestError
	)
	switch {
	case errors.As(err, &deadline):
		return deadline.reason
	case errors.As(err, &shake):
		return ReasonTLSHandshake
	case errors.As(err, &size):
		return ReasonFrameSize
	case errors.As(err, &bad):
		return ReasonBadRequest
	case isTimeout(err) && !c.greeted.Load():
		return ReasonHandshakeTimeout
	case isTimeout(err):
		return ReasonFrameTimeout
	case errors.Is(err, io.EOF):
		return ReasonClientClosed
	}
	return ReasonReadError
}
