package load

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	clientID = "bench"
	// maxResponse limits the size of a response.
	maxResponse = 256 << 20
	ioTimeout   = 120 * time.Second
)

// Conn is one connection to a broker.
type Conn struct {
	nc  net.Conn
	br  *bufio.Reader
	buf []byte
}

// Dial connects to host:port.
func Dial(addr string) (*Conn, error) { return DialAs(addr, rig.Login{}) }

// DialAs connects with the TLS and the SASL of a login.
func DialAs(addr string, login rig.Login) (*Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), ioTimeout)
	defer cancel()
	nc, err := login.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return &Conn{nc: nc, br: bufio.NewReaderSize(nc, 4<<10)}, nil
}

// Cipher names the version and the cipher suite of a connection with TLS.
func (c *Conn) Cipher() string {
	encrypted, ok := c.nc.(*tls.Conn)
	if !ok {
		return "plaintext"
	}
	state := encrypted.ConnectionState()
	return tls.VersionName(state.Version) + " " + tls.CipherSuiteName(state.CipherSuite)
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.nc.Close() }

// Frame encodes a whole request: size, header, body.
func Frame(req kmsg.Request) []byte {
	f := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	return f.AppendRequest(nil, req, 1)
}

// Write sends a frame made by Frame.
func (c *Conn) Write(frame []byte) error {
	if err := c.nc.SetWriteDeadline(time.Now().Add(ioTimeout)); err != nil {
		return err
	}
	_, err := c.nc.Write(frame)
	return err
}

// Read returns the next response without its size. The result is valid until the next
// Read. A large response is read directly into the connection's buffer.
func (c *Conn) Read() ([]byte, error) {
	var head [4]byte
	if err := c.nc.SetReadDeadline(time.Now().Add(ioTimeout)); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c.br, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(head[:]))
	if n > maxResponse {
		return nil, fmt.Errorf("response of %d bytes", n)
	}
	if cap(c.buf) < n {
		c.buf = make([]byte, n)
	}
	c.buf = c.buf[:n]
	_, err := io.ReadFull(c.br, c.buf)
	return c.buf, err
}

// Do sends a request and decodes the response into resp, which gets the version of req.
func (c *Conn) Do(req kmsg.Request, resp kmsg.Response) error {
	if err := c.Write(Frame(req)); err != nil {
		return err
	}
	b, err := c.Read()
	if err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	return Decode(b, resp)
}

// Decode decodes a response: correlation id, tagged fields in some versions, body. resp
// may keep references into b.
func Decode(b []byte, resp kmsg.Response) error {
	head := 4
	if resp.IsFlexible() {
		head++ // no response here has tagged fields in its header
	}
	if len(b) < head {
		return io.ErrUnexpectedEOF
	}
	if u, ok := resp.(interface{ UnsafeReadFrom([]byte) error }); ok {
		return u.UnsafeReadFrom(b[head:])
	}
	return resp.ReadFrom(b[head:])
}
