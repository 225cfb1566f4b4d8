package dial

import (
	"encoding/binary"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// conn is a connection that ends if the broker does not begin to answer in time what it
// knows by heart. Other requests may wait for disks, replicas or records, and keep their
// own timeouts.
type conn struct {
	net.Conn
	dialer *Dialer
	addr   string

	mu      sync.Mutex
	waiting bool        // a request was written since the last read
	timer   *time.Timer // nil unless that request must be answered quickly
	asked   time.Time   // when the timer was started
	silent  error
}

// byHeart reports whether frame begins with a request that any broker answers from memory.
func byHeart(frame []byte) bool {
	if len(frame) < 6 {
		return false
	}
	key := kmsg.Key(binary.BigEndian.Uint16(frame[4:]))
	return key == kmsg.ApiVersions || key == kmsg.Metadata || key == kmsg.FindCoordinator
}

func (c *conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	if !c.waiting && byHeart(b) { // behind another request it would have to wait for that
		c.timer, c.asked = c.dialer.expect(c.addr, c.giveUp), time.Now()
	}
	c.waiting = true
	c.mu.Unlock()
	return c.Conn.Write(b)
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if silent := c.endWait(n > 0); err != nil && silent != nil {
		err = silent
	}
	return n, err
}

func (c *conn) Close() error {
	_ = c.endWait(false)
	return c.Conn.Close()
}

// endWait returns the error with which the connection was given up, if it was.
func (c *conn) endWait(answered bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.timer != nil {
		c.timer.Stop()
		if answered {
			c.dialer.answered(c.addr, time.Since(c.asked))
		}
	}
	c.waiting, c.timer = false, nil
	return c.silent
}

func (c *conn) giveUp(err error) {
	c.mu.Lock()
	c.silent = err
	c.mu.Unlock()
	_ = c.Conn.Close()
}
