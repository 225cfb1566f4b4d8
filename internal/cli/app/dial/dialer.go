package dial

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
)

// maxConnect bounds the TCP connection and the TLS handshake, whatever the timeout.
const maxConnect = 5 * time.Second

// slowFor is how long a broker that has answered late keeps the whole timeout. It outlasts the
// pause between two scrapes of the exporter.
const slowFor = 5 * time.Minute

// Dialer is the dialer of all clients of one cluster.
type Dialer struct {
	tls     *tls.Config // nil: plaintext
	timeout time.Duration
	// patience is how long a broker may take for what it answers from memory.
	patience time.Duration
	// several is true once the cluster is known to have another broker to turn to.
	several atomic.Bool

	mu     sync.Mutex
	silent map[string]*silence // by address
	// slow has the time until which a broker that answered late is waited for.
	slow map[string]time.Time
}

type silence struct {
	since  time.Time
	probed chan struct{} // closed when the running probe ends; nil if there is none
}

// New returns a dialer for requests that may take timeout. conf is nil for plaintext.
func New(conf *tls.Config, timeout time.Duration) *Dialer {
	return &Dialer{
		tls: conf, timeout: timeout, patience: max(timeout/5, min(time.Second, timeout/2)),
		silent: map[string]*silence{}, slow: map[string]time.Time{},
	}
}

// SilentError says that a broker does not answer.
type SilentError struct {
	Addr  string
	fresh bool
}

func (e *SilentError) Error() string { return "the broker at " + e.Addr + " does not answer" }

// Timeout implements net.Error.
func (e *SilentError) Timeout() bool { return true }

// Temporary makes franz-go try again what only this broker can answer. That is worth it
// while the silence is new, since the broker may only be busy.
func (e *SilentError) Temporary() bool { return e.fresh }

// Unwrap returns the kind of error after which franz-go turns to the next broker.
func (e *SilentError) Unwrap() error {
	return &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
}

// Dial is the function for kgo.Dialer.
func (d *Dialer) Dial(parent context.Context, _, addr string) (net.Conn, error) {
	if err := d.refusal(parent, addr); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(parent)
	defer cancel(nil)
	defer d.expect(addr, cancel).Stop()
	c, err := d.connect(ctx, addr)
	if silent, ok := errors.AsType[*SilentError](context.Cause(ctx)); ok && err != nil {
		return nil, silent
	}
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, dialer: d, addr: addr}, nil
}

func (d *Dialer) connect(ctx context.Context, addr string) (net.Conn, error) {
	plain := &net.Dialer{Timeout: min(d.timeout, maxConnect)}
	if d.tls == nil {
		return plain.DialContext(ctx, "tcp", addr)
	}
	host, _, _ := net.SplitHostPort(addr) // the dialer reports an error
	return (&tls.Dialer{NetDialer: plain, Config: tlsconf.ForHost(d.tls, host)}).DialContext(ctx, "tcp", addr)
}

// expect takes a broker for silent and calls giveUp, unless the timer is stopped in time.
func (d *Dialer) expect(addr string, giveUp func(error)) *time.Timer {
	return time.AfterFunc(d.patienceWith(addr), func() {
		if d.several.Load() {
			d.markSilent(addr)
			giveUp(&SilentError{Addr: addr, fresh: true})
		}
	})
}

func (d *Dialer) patienceWith(addr string) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Now().Before(d.slow[addr]) {
		return d.timeout
	}
	delete(d.slow, addr)
	return d.patience
}

// answered notes how long a broker has taken for what it knows by heart.
func (d *Dialer) answered(addr string, took time.Duration) {
	if took > d.patience {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.slow[addr] = time.Now().Add(slowFor)
	}
}

func (d *Dialer) markSilent(addr string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.silent[addr] == nil {
		d.silent[addr] = &silence{since: time.Now()}
		d.startProbe(addr)
	}
}

// refusal returns an error if the broker is silent. If nobody has asked it lately, it gets
// a moment to show that it is back.
func (d *Dialer) refusal(ctx context.Context, addr string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.silent[addr]; s != nil && s.probed == nil {
		probed := d.startProbe(addr)
		d.mu.Unlock()
		select {
		case <-probed:
		case <-ctx.Done():
		case <-time.After(d.patience / 8): // a probe that hangs must not hold up the caller
		}
		d.mu.Lock()
	}
	if s := d.silent[addr]; s != nil {
		return &SilentError{Addr: addr, fresh: time.Since(s.since) < d.patience}
	}
	return nil
}

// startProbe asks a silent broker in the background. The caller holds d.mu.
func (d *Dialer) startProbe(addr string) <-chan struct{} {
	s, probed := d.silent[addr], make(chan struct{})
	s.probed = probed
	go func() {
		defer close(probed)
		err := d.probe(addr)
		d.mu.Lock()
		defer d.mu.Unlock()
		s.probed = nil
		if late, ok := errors.AsType[net.Error](err); ok && late.Timeout() {
			return
		}
		// It answers, or it fails at once. Neither wastes time.
		delete(d.silent, addr)
		if err == nil { // it works, so what was given up may only take longer than the probe
			d.slow[addr] = time.Now().Add(d.timeout)
		}
	}()
	return probed
}

// probe waits for the first byte of an answer to ApiVersions, which needs no login.
func (d *Dialer) probe(addr string) error {
	c, err := d.connect(context.Background(), addr)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(d.timeout)); err != nil {
		return err
	}
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)); err != nil {
		return err
	}
	_, err = c.Read(make([]byte, 1))
	return err
}
