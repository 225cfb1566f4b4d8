package push

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/push/contract"
)

// EndpointOptions say where and how events are posted.
type EndpointOptions struct {
	URL string
	// HeaderFile has the headers that every request carries, or is "".
	HeaderFile string
	TLS        *tls.Config
	// Structured sends every event as JSON.
	Structured  bool
	Timeout     time.Duration
	Concurrency int
}

// Endpoint is a Target that takes HTTP requests.
type Endpoint struct {
	o           EndpointOptions
	url         *url.URL
	transport   *http.Transport
	credentials atomic.Pointer[credentials]
}

// NewEndpoint checks the options. It does not connect.
func NewEndpoint(o EndpointOptions) (*Endpoint, error) {
	u, err := url.Parse(o.URL)
	switch {
	case err == nil && u.User != nil, strings.Contains(o.URL, "@") && (err != nil || !strings.Contains(u.RawQuery, "@")):
		return nil, errors.New("the URL has a login, which every user of this machine can read in the command line: put an Authorization header into --header-file, or write an @ of the path as %40")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "":
		return nil, errors.New("the URL must be like http://127.0.0.1:8080/events, or begin with https://")
	case o.TLS != nil && u.Scheme != "https":
		return nil, errors.New("certificates need a URL that begins with https://")
	}
	c := &credentials{}
	if o.HeaderFile != "" {
		if c, err = readCredentials(o.HeaderFile); err != nil {
			return nil, err
		}
	}
	// A transport without a client follows no redirect, and this one uses no proxy.
	e := &Endpoint{o: o, url: u, transport: &http.Transport{
		DialContext: (&net.Dialer{Timeout: o.Timeout}).DialContext, TLSClientConfig: o.TLS, TLSHandshakeTimeout: o.Timeout,
		MaxIdleConnsPerHost: o.Concurrency, MaxConnsPerHost: o.Concurrency, IdleConnTimeout: time.Minute,
		MaxResponseHeaderBytes: contract.MaxAnswerBytes, DisableCompression: true,
	}}
	e.credentials.Store(c)
	return e, nil
}

// String names the endpoint without path and query, since some services put a secret there.
func (e *Endpoint) String() string { return e.url.Scheme + "://" + e.url.Host }

// Exposed reports whether credentials would leave this machine without encryption.
func (e *Endpoint) Exposed() bool {
	host := e.url.Hostname()
	return e.o.HeaderFile != "" && e.url.Scheme == "http" && host != "localhost" && !net.ParseIP(host).IsLoopback()
}

// Deliver implements Target.
func (e *Endpoint) Deliver(ctx context.Context, event contract.Event) contract.Answer {
	ctx, cancel := context.WithTimeout(ctx, e.o.Timeout)
	defer cancel()
	c := e.credentials.Load()
	a, err := e.post(ctx, event, c)
	var failed *net.OpError
	switch {
	case err == nil:
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		a = contract.Unanswered("the endpoint gave no answer within %v", e.o.Timeout)
	case errors.As(err, &failed) && failed.Op == "dial":
		a = contract.Unanswered("the endpoint is down: %v", failed)
	default:
		a = contract.Unanswered("the endpoint gave no answer: %s", c.hide(err.Error()))
	}
	if a.Outcome == contract.Pause {
		e.renewCredentials()
	}
	return a
}

func (e *Endpoint) post(ctx context.Context, event contract.Event, c *credentials) (contract.Answer, error) {
	headers, body := event.Request(e.o.Structured)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.o.URL, bytes.NewReader(body))
	if err != nil {
		return contract.Answer{}, err
	}
	req.Header = headers
	req.Header.Set("User-Agent", "tidemark-push")
	// This is not sent. It lets the transport repeat a request if the endpoint has just closed
	// the idle connection, which is no outage.
	req.Header["Idempotency-Key"] = nil
	maps.Copy(req.Header, c.headers)
	resp, err := e.transport.RoundTrip(req)
	if err != nil {
		return contract.Answer{}, err
	}
	defer resp.Body.Close()
	var said []byte
	if resp.ContentLength != 0 && resp.StatusCode >= http.StatusOK {
		// A response that breaks off may be that of a handler which failed after its first byte.
		if said, err = io.ReadAll(io.LimitReader(resp.Body, contract.MaxAnswerBytes)); err != nil {
			return contract.Answer{}, err
		}
	}
	return contract.OfResponse(resp.StatusCode, resp.Header.Get("Retry-After"), c.hide(string(said)), time.Now()), nil
}

// renewCredentials reads the file again, which may have a new token. One that is half written
// changes nothing, and a pipe cannot be read twice.
func (e *Endpoint) renewCredentials() {
	if info, err := os.Stat(e.o.HeaderFile); err != nil || !info.Mode().IsRegular() {
		return
	}
	if c, err := readCredentials(e.o.HeaderFile); err == nil {
		e.credentials.Store(c)
	}
}

// Close implements Target.
func (e *Endpoint) Close() { e.transport.CloseIdleConnections() }
