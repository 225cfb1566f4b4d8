package mirrorsource

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
)

const (
	// maxSilence is how long a broker may send nothing while a request waits. A response that keeps coming over a slow
	// line may take up to maxResponseTime.
	maxSilence      = 6 * time.Second
	maxResponseTime = 10 * time.Minute
	// maxIdle keeps the connection through the pauses of mirror.rate and of a quota. On a new one the last batch is
	// fetched again first, and if the pause for that ended the connection too, nothing more would ever be copied.
	maxIdle = 15 * time.Minute
	// tokenTimeout is below maxSilence, so that a login without a token says why.
	tokenTimeout = 4 * time.Second
	// maxResponseBytes is a little above the largest request that a broker takes by default, and so above any batch.
	maxResponseBytes = 128 << 20
)

var errSilent = fmt.Errorf("no answer within %v", maxSilence)

// Client reaches the brokers of one cluster, one at a time.
type Client struct {
	file      *clientfile.File
	bootstrap []string

	address string
	kafka   *kgo.Client // of address; nil before the first request

	dials    atomic.Int64
	watchdog atomic.Pointer[time.Timer] // ends the present request when it fires
}

// Open reads a client file. It opens no connection.
func Open(path string) (*Client, error) {
	file, err := clientfile.Reading{Timeout: tokenTimeout}.Read(path)
	if err != nil {
		return nil, err
	}
	bootstrap, err := clientfile.Seeds(file.Bootstrap)
	if err != nil {
		return nil, fmt.Errorf("%s: bootstrap.servers: %w", path, err)
	}
	return &Client{file: file, bootstrap: bootstrap}, nil
}

// Bootstrap returns the addresses of bootstrap.servers. There is at least one.
func (c *Client) Bootstrap() []string { return c.bootstrap }

// Close closes the connections.
func (c *Client) Close() {
	if c.kafka != nil {
		c.kafka.Close()
		c.kafka = nil
	}
}

// Request makes one attempt to get the response of the broker at an address. connected means that it had to open a
// connection.
func (c *Client) Request(ctx context.Context, address string, req kmsg.Request) (resp kmsg.Response, connected bool, err error) {
	if err := c.turnTo(address); err != nil {
		return nil, false, fmt.Errorf("%s: %w", address, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(maxSilence, func() { cancel(errSilent) })
	defer watchdog.Stop()
	c.watchdog.Store(watchdog)
	defer c.watchdog.Store(nil)
	dials := c.dials.Load()
	resp, err = c.kafka.SeedBrokers()[0].Request(ctx, req)
	if err != nil && errors.Is(context.Cause(ctx), errSilent) {
		err = errSilent
	}
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", address, err)
	}
	return resp, c.dials.Load() != dials, nil
}

func (c *Client) turnTo(address string) (err error) {
	if c.kafka != nil && c.address == address {
		return nil
	}
	c.Close()
	opts := append(c.file.Options(clientfile.Any),
		kgo.SeedBrokers(address), kgo.Dialer(c.dial), kgo.DisableClientMetrics(),
		kgo.MetadataMaxAge(time.Hour), // its own look-ups serve nobody, and open connections
		kgo.RequestTimeoutOverhead(maxResponseTime), kgo.BrokerMaxReadBytes(maxResponseBytes))
	opts = append(opts, kgo.ConnIdleTimeout(maxIdle))
	if c.file.ClientID() == "" {
		opts = append(opts, kgo.ClientID("tidemark-mirror"))
	}
	c.address = address
	c.kafka, err = kgo.NewClient(opts...)
	return err
}

func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c.dials.Add(1)
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()
	plain, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := &watchedConn{Conn: plain, client: c}
	if c.file.TLS == nil {
		return conn, nil
	}
	host, _, _ := net.SplitHostPort(address)
	conf := tlsconf.ForHost(c.file.TLS, host).Clone()
	if conf.ServerName == "" {
		conf.ServerName = host
	}
	secured := tls.Client(conn, conf)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(err, plain.Close())
	}
	return secured, nil
}

// watchedConn gives the present request more time whenever bytes arrive.
type watchedConn struct {
	net.Conn
	client *Client
}

func (w *watchedConn) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if watchdog := w.client.watchdog.Load(); watchdog != nil && n > 0 {
		watchdog.Reset(maxSilence)
	}
	return n, err
}

// Link says what an error of Request means for the link to the source.
func (*Client) Link(err error) mirroring.Link {
	_, noCredentials := errors.AsType[*clientfile.LoginError](err)
	_, distrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	refusedByTLS := strings.Contains(err.Error(), "remote error: tls: ") // crypto/tls does not export that type
	refusedBySASL := errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) ||
		errors.Is(err, kerr.IllegalSaslState)
	if noCredentials || distrusted || plaintext || refusedByTLS || refusedBySASL {
		return mirroring.LinkLoginRefused
	}
	return mirroring.LinkSilent
}
