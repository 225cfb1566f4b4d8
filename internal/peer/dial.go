package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/wire"
)

const (
	// softwareName is the client software name in our ApiVersions requests.
	softwareName = "tidemark"
	// maxGreetingBytes limits the answers while a connection is set up.
	maxGreetingBytes = 512 << 10
)

// Dialer opens connections to one listener of other nodes. The zero value uses plain TCP. It is safe
// for concurrent use.
type Dialer struct {
	// Connect opens a socket. The default is net.Dialer.
	Connect func(ctx context.Context, addr string) (net.Conn, error)
	// TLS returns the configuration of a new connection. Without it, connections are not encrypted.
	TLS func() *tls.Config
}

// Conn is a connection that is ready for requests.
type Conn struct {
	net.Conn
	addr     string
	clientID string
	versions map[int16]int16 // highest version of each API that the other node serves
}

// Dial connects to addr and asks for the API versions. ctx limits only that.
func (d *Dialer) Dial(ctx context.Context, addr, clientID string) (*Conn, error) {
	socket, err := d.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: socket, addr: addr, clientID: clientID}
	if d.TLS != nil {
		c.Conn = tls.Client(socket, forHost(d.TLS(), addr))
	}
	unwatch := context.AfterFunc(ctx, func() { _ = socket.Close() })
	err = c.askVersions()
	if !unwatch() {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return c, nil
}

func (d *Dialer) connect(ctx context.Context, addr string) (net.Conn, error) {
	if d.Connect != nil {
		return d.Connect(ctx, addr)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// forHost returns a configuration that expects the certificate of the host in addr.
func forHost(c *tls.Config, addr string) *tls.Config {
	c = c.Clone()
	c.ServerName, _, _ = net.SplitHostPort(addr) // without a name, the handshake fails
	return c
}

func (c *Conn) askVersions() error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 3
	req.ClientSoftwareName, req.ClientSoftwareVersion = softwareName, "0"
	r, err := c.ask(req)
	if err != nil {
		return err
	}
	resp := r.(*kmsg.ApiVersionsResponse)
	if code := kerrors.Code(resp.ErrorCode); code != kerrors.None {
		return fmt.Errorf("ApiVersions: %w", code)
	}
	c.versions = make(map[int16]int16, len(resp.ApiKeys))
	for _, k := range resp.ApiKeys {
		if k.ApiKey >= 0 && k.MinVersion <= k.MaxVersion {
			c.versions[k.ApiKey] = k.MaxVersion
		}
	}
	c.versions[wire.KeyRaft] = 0 // never advertised
	return nil
}

// ask sends a request and reads its answer. Nobody else may use the connection meanwhile.
func (c *Conn) ask(req kmsg.Request) (kmsg.Response, error) {
	h := wire.RequestHeader{Key: req.Key(), Version: req.GetVersion(), ClientID: c.clientID}
	if _, err := c.Write(frameOf(h, req)); err != nil {
		return nil, err
	}
	frame, err := readFrame(c, maxGreetingBytes)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, readResponse(resp, frame, h)
}
