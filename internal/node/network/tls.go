package network

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
)

// shakeHands completes the TLS handshake. The client has the idle time for each of its
// steps. That deadline covers writes too, because a client may not read.
func (c *Conn) shakeHands() error {
	if err := c.tolerateUnencrypted(); err != nil {
		return err
	}
	t, ok := c.nc.(*tls.Conn)
	if !ok {
		return nil
	}
	c.wrap.shaking = c
	err := t.Handshake()
	c.wrap.shaking = nil
	c.endTurn()
	if err == nil {
		c.nc.SetWriteDeadline(time.Time{})
		return c.showCertificate(t.ConnectionState())
	}
	c.reportCertificate(err)
	if isTimeout(err) || errors.Is(err, io.EOF) || c.ending() {
		return err
	}
	return &handshakeError{err}
}

// ending reports whether the connection already ends for another reason.
func (c *Conn) ending() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopping || c.dead
}

// handshakeError reports a failed TLS handshake, or a client that does not speak TLS.
type handshakeError struct{ err error }

func (e *handshakeError) Error() string {
	var junk tls.RecordHeaderError
	if errors.As(e.err, &junk) {
		return "the client does not speak TLS, and this listener does (security.protocol=SSL)"
	}
	return e.err.Error()
}

func (e *handshakeError) Unwrap() error { return e.err }

// lingerAfterHandshake gives the client time to read the alert that explains why the
// handshake failed. Closing a socket with unread bytes would drop the alert, and in TLS
// 1.3 a client is already sending when its certificate is refused.
func (c *Conn) lingerAfterHandshake() {
	c.mu.Lock()
	if c.dead {
		c.mu.Unlock()
		return
	}
	c.grownLocked()
	c.mu.Unlock()
	if tcp, ok := c.sock.(*net.TCPConn); ok {
		deadline := time.Now().Add(lingerTime)
		tcp.CloseWrite()
		c.armRead(deadline)
		c.readOn(tcp)
	}
}

// recordBytes is the most data a TLS record can carry.
const recordBytes = 16 << 10

// recordRoom is more than the overhead of a TLS record.
const recordRoom = 64

// tlsSocket is the socket below a TLS connection. crypto/tls writes each record of 16
// KiB separately. Between hold and release the records are gathered, so that an answer
// of 1 MiB takes a few writes.
type tlsSocket struct {
	net.Conn
	pool *memory.Pool
	// shaking is the connection while its handshake runs. That holds a turn to compute from the end of a
	// read to the next read or write, and so never while it waits for the client.
	shaking *Conn

	mu   sync.Mutex     // the reader goroutine may write too: alerts and key updates
	held *memory.Buffer // nil: writes go straight to the socket
}

// Read passes encrypted records to crypto/tls.
func (t *tlsSocket) Read(b []byte) (int, error) {
	if t.shaking == nil {
		return t.Conn.Read(b)
	}
	t.shaking.endTurn()
	n, err := t.Conn.Read(b)
	if n > 0 {
		t.shaking.takeTurn()
	}
	return n, err
}

// Write receives encrypted records from crypto/tls.
func (t *tlsSocket) Write(b []byte) (int, error) {
	if t.shaking != nil {
		t.shaking.endTurn()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.held == nil {
		return t.Conn.Write(b)
	}
	t.held.B = append(t.held.B, b...)
	return len(b), nil
}

// hold starts gathering. The caller will write n bytes, before encryption, in at most
// writes calls.
func (t *tlsSocket) hold(n, writes int) {
	buf := t.pool.Get(n + (n/recordBytes+writes+1)*recordRoom)
	buf.B = buf.B[:0]
	t.mu.Lock()
	defer t.mu.Unlock()
	t.held = buf
}

// release writes what was gathered. It holds the lock during the write, so that records
// from the reader goroutine follow in order.
func (t *tlsSocket) release() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	buf := t.held
	t.held = nil
	defer t.pool.Put(buf)
	if len(buf.B) == 0 {
		return nil
	}
	_, err := t.Conn.Write(buf.B)
	return err
}
