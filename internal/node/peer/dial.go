package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/socket"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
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
	// Listener is the name of that listener, for messages.
	Listener string
	// ClusterID returns the cluster of this node. If it is nil, or returns "", no node is identified.
	ClusterID func() string
	// Connect opens a socket. The default is net.Dialer.
	Connect func(ctx context.Context, addr string) (net.Conn, error)
	// TLS returns the configuration of a new connection. Without it, connections are not encrypted.
	TLS func(addr string) *tls.Config
	// Login is how this node logs in. Without it, it does not.
	Login *Login
	// MayFallBack reports whether a node that has no TLS or no login is accepted without them, as while
	// a cluster is being secured. Nil means never. A node that has them and refuses ours is never.
	MayFallBack func() bool
	// Logger is told why a node that is there cannot be talked to. It may be nil.
	Logger *slog.Logger

	troubles troubles
}

// Conn is a connection that is ready for requests.
type Conn struct {
	net.Conn
	socket   net.Conn // below TLS
	addr     string
	clientID string
	versions map[int16]int16 // highest version of each API that the other node serves
	release  formats.Release

	clusterID  string // of this node, or ""
	wanted     int32  // the id of the target
	reached    int32  // the id that the other node has told, or AnyNode
	identified bool   // the other node has said that it is the target
	dialledAt  time.Time

	login   *Login
	session time.Duration // how long the login lasts, if renewAt is set
	renewAt time.Time     // when to log in again; zero means never
}

// Dial connects, asks for the API versions, checks whom it has reached, logs in, and checks the release. ctx limits only that.
func (d *Dialer) Dial(ctx context.Context, to Target, clientID string) (*Conn, error) {
	c, err := d.dial(ctx, to, clientID, true)
	if errors.Is(err, errNoTLS) && d.mayFallBack() {
		c, err = d.fallBack(ctx, to, clientID)
	}
	if ctx.Err() == nil {
		err = d.note(to.Address, err)
	}
	return c, err
}

func (d *Dialer) mayFallBack() bool { return d.MayFallBack != nil && d.MayFallBack() }

// fallBack connects without TLS and login, so no password is ever sent in the clear. Then it tries TLS
// once more: the first attempt may have met a process that was ending, and an open connection to its
// secured successor would stay for ever.
func (d *Dialer) fallBack(ctx context.Context, to Target, clientID string) (*Conn, error) {
	open, err := d.dial(ctx, to, clientID, false)
	if err != nil {
		return nil, err
	}
	c, err := d.dial(ctx, to, clientID, true)
	if errors.Is(err, errNoTLS) {
		return open, nil
	}
	_ = open.Close()
	return c, err
}

func (d *Dialer) dial(ctx context.Context, to Target, clientID string, secure bool) (*Conn, error) {
	nc, err := d.connect(ctx, to.Address)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: socket.Wrap(nc), socket: nc, addr: to.Address, clientID: clientID, wanted: to.NodeID, reached: AnyNode, dialledAt: time.Now()}
	if d.ClusterID != nil {
		c.clusterID = d.ClusterID()
	}
	unwatch := context.AfterFunc(ctx, func() { _ = nc.Close() })
	if secure {
		err = d.greet(ctx, c)
	} else {
		err = c.askVersions()
	}
	if err == nil {
		err = d.checkRelease(c)
	}
	if !unwatch() {
		err = ctx.Err()
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return c, nil
}

// greet does all that comes before the first request.
func (d *Dialer) greet(ctx context.Context, c *Conn) error {
	if d.TLS != nil {
		encrypted := tls.Client(c.Conn, forHost(d.TLS(c.addr), c.addr))
		if err := encrypted.Handshake(); err != nil {
			return handshakeFailure(err)
		}
		c.Conn = encrypted
	}
	if err := c.askVersions(); err != nil {
		return greetingFailure(err, d.TLS != nil)
	}
	if d.Login == nil {
		return nil
	}
	c.login = d.Login
	err := c.logIn(ctx, c.ask)
	if errors.Is(err, errNoLogin) && d.mayFallBack() {
		return nil
	}
	return err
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
	return tlsconf.ForHost(c, c.ServerName)
}

// Close closes the connection at once. A tls.Conn would first try for seconds to take leave of a node
// that does not read.
func (c *Conn) Close() error { return cmp.Or(c.socket, c.Conn).Close() }

func versionsRequest(version int16) *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = version
	req.ClientSoftwareName, req.ClientSoftwareVersion = softwareName, "0"
	return req
}

// askVersions also finds out who answers.
func (c *Conn) askVersions() error {
	req := versionsRequest(4) // the first with the features whose lowest level is 0
	if c.clusterID != "" {
		wire.AskIdentity(req, c.clusterID)
	}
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
	for _, f := range resp.SupportedFeatures {
		c.release.Supports(f.Name, f.MinVersion, f.MaxVersion)
	}
	c.versions[wire.KeyRaft] = 0 // our own APIs are never advertised
	c.versions[wire.KeySchemaLog] = 0
	c.versions[wire.KeyBackup] = 0
	return c.identify(resp)
}

func (c *Conn) leadsToBroker() bool {
	_, ok := c.versions[int16(kmsg.Produce)]
	return ok
}

// ask sends a request and reads its answer. Nobody else may use the connection meanwhile.
func (c *Conn) ask(req kmsg.Request) (kmsg.Response, error) {
	h := wire.RequestHeader{Key: req.Key(), Version: req.GetVersion(), ClientID: c.clientID}
	request, err := frameOf(h, req)
	if err != nil {
		return nil, err
	}
	if _, err := c.Write(request); err != nil {
		return nil, err
	}
	frame, err := readFrame(c, maxGreetingBytes)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	return resp, readResponse(resp, frame, h)
}

// ServesStreams reports whether the other node's release has wire.KeyStream.
func (c *Conn) ServesStreams() bool { return c.release.Level >= streamsLevel }

// OpenStream turns the connection into a replication stream. The caller sets the deadline.
func (c *Conn) OpenStream(req *wire.StreamRequest) error {
	resp, err := c.ask(req)
	if err != nil {
		return err
	}
	if code := kerrors.Code(resp.(*wire.StreamResponse).ErrorCode); code != kerrors.None {
		return fmt.Errorf("open a replication stream: %w", code)
	}
	return nil
}

// RoundTrip returns the time that the network takes there and back, or 0 if it is not known.
func (c *Conn) RoundTrip() time.Duration { return socket.RoundTrip(c.socket) }
