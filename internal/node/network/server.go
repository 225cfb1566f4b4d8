package network

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// maxSizeHint limits the initial buffer of an answer.
const maxSizeHint = 1 << 20

// Server accepts connections on its listeners and passes their requests to a Handler.
type Server struct {
	opts      Options
	handler   Handler
	log       *slog.Logger
	started   time.Time
	pool      memory.Pool
	memory    requestMemory
	quota     *quota
	sendfiles chan struct{} // one slot for each running sendfile call
	hints     [128]atomic.Int32
	nextID    atomic.Uint64
	inFlight  atomic.Int64
	respBytes atomic.Int64 // encoded answers of all connections that are not written yet
	copyBytes atomic.Int64 // records that the senders have copied from files, and not written yet
	shedding  atomic.Bool  // shedUnread is running
	held      atomic.Int32 // refused connections that overRate has not closed yet
	heldBytes atomic.Int64 // of the requests in Request.Hold
	warnings  logLimiter

	sheddingSlow         atomic.Bool  // shedSlow is running
	unauthenticatedBytes atomic.Int64 // see takeUnauthenticated

	ctx        context.Context // parent of every connection's context
	cancel     context.CancelFunc
	acceptCtx  context.Context
	stopAccept context.CancelFunc
	wg         sync.WaitGroup // accept loops, reader and writer goroutines, shedUnread, shedSlow, watchPressure
	writers    wait.Workers   // run writeInBackground

	mu      sync.Mutex
	bound   []*boundListener
	conns   map[*Conn]struct{}
	serving bool
	watched bool          // watchPressure has been started
	stopped bool          // no connection is added any more
	empty   chan struct{} // closed when the server has stopped and conns is empty
}

// NewServer checks o and returns a server that does not listen yet.
func NewServer(o Options, h Handler) (*Server, error) {
	if h == nil {
		return nil, errors.New("network: no handler")
	}
	if err := o.complete(); err != nil {
		return nil, err
	}
	s := &Server{
		opts: o, handler: h, log: o.Logger, started: time.Now(),
		memory: newMemory(o.RequestMemoryBytes), quota: newQuota(o),
		sendfiles: make(chan struct{}, o.MaxSendfiles), conns: map[*Conn]struct{}{}, empty: make(chan struct{}),
	}
	o.Memory.SetHolders(memory.Connections, s.connectionsByAddress)
	s.pool.Poison = o.PoisonFreed
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.acceptCtx, s.stopAccept = context.WithCancel(s.ctx)
	return s, nil
}

// complete fills in the defaults and returns an error for invalid options.
func (o *Options) complete() error {
	seen := map[string]bool{}
	for _, l := range o.Listeners {
		if seen[l.Name] {
			return fmt.Errorf("network: listener %q is given twice", l.Name)
		}
		seen[l.Name] = true
	}
	if o.descriptors == 0 {
		o.descriptors = DescriptorLimit()
	}
	for _, d := range []struct {
		v    *int
		dflt int
		name string
	}{
		{&o.MaxRequestBytes, DefaultMaxRequestBytes, "MaxRequestBytes"},
		{&o.ConnRequestBytes, DefaultConnRequestBytes, "ConnRequestBytes"},
		{&o.ConnResponseBytes, DefaultConnResponseBytes, "ConnResponseBytes"},
		{&o.MaxInFlight, DefaultMaxInFlight, "MaxInFlight"},
		{&o.MinBytesPerSecond, DefaultMinBytesPerSecond, "MinBytesPerSecond"},
		{&o.MaxLoginBytes, DefaultMaxLoginBytes, "MaxLoginBytes"},
		{&o.MaxUnauthenticated, DefaultMaxUnauthenticated, "MaxUnauthenticated"},
		{&o.MaxSendfiles, 64, "MaxSendfiles"},
	} {
		if *d.v < 0 {
			return fmt.Errorf("network: %s is %d; it must be positive", d.name, *d.v)
		}
		if *d.v == 0 {
			*d.v = d.dflt
		}
	}
	for _, d := range []struct{ v, dflt *time.Duration }{
		{&o.MaxIdle, new(DefaultMaxIdle)}, {&o.Handshake, new(DefaultHandshake)},
		{&o.Stall, new(DefaultStall)}, {&o.WriteTimeout, new(DefaultWriteTimeout)}, {&o.LoginTime, new(DefaultLoginTime)},
		{&o.pressureLook, new(defaultPressureLook)}, {&o.SlowLook, new(slowLook)},
	} {
		if *d.v <= 0 {
			*d.v = *d.dflt
		}
	}
	if o.RequestMemoryBytes <= 0 {
		o.RequestMemoryBytes = DefaultRequestMemoryBytes
	}
	if o.ResponseMemoryBytes <= 0 {
		o.ResponseMemoryBytes = DefaultResponseMemoryBytes
	}
	if o.LoginMemoryBytes <= 0 {
		o.LoginMemoryBytes = DefaultLoginMemoryBytes
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	if o.OnLogin == nil {
		o.OnLogin = func(principal.Login) {}
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return nil
}

// SetLimits changes the connection limits. Existing connections stay.
func (s *Server) SetLimits(l Limits) { s.quota.setLimits(l) }

// WatchStorage sets Options.StorageShort. Call it before Serve.
func (s *Server) WatchStorage(short func() bool) { s.opts.StorageShort = short }

// Drain stops accepting and reading, answers the requests in flight, and closes each
// connection after its last response. If ctx ends first, Drain closes the remaining
// connections as Close does and returns ctx's error.
func (s *Server) Drain(ctx context.Context) error {
	for _, c := range s.stop() {
		c.Drain()
	}
	select {
	case <-s.empty:
		return s.Close()
	case <-ctx.Done():
		s.Close()
		return fmt.Errorf("drain connections: %w", ctx.Err())
	}
}

// Close closes listeners and connections at once and waits for their goroutines. It
// cancels the context of running handlers and waits for them to return. It does not
// wait for answers that a handler left to another goroutine.
func (s *Server) Close() error {
	conns := s.stop()
	s.cancel()
	for _, c := range conns {
		c.die(ReasonShutdown, nil)
	}
	s.wg.Wait()
	s.writers.Close()
	return nil
}

// stop ends accepting and returns the open connections.
func (s *Server) stop() []*Conn {
	s.stopAccept()
	s.closeListeners()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.stopped = true
		s.checkEmpty()
	}
	conns := make([]*Conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	return conns
}

// checkEmpty closes empty if the server has stopped and the last connection is gone.
// The caller holds mu.
func (s *Server) checkEmpty() {
	if s.stopped && len(s.conns) == 0 {
		select {
		case <-s.empty:
		default:
			close(s.empty)
		}
	}
}

// maxLoggedClientIDBytes cuts a client id in the log. A client may send 32 KiB, also before its login.
const maxLoggedClientIDBytes = 200

// forget removes a connection. It is the last thing the connection's reader goroutine
// does.
func (s *Server) forget(c *Conn) {
	c.mu.Lock()
	reason, err := c.reason, c.reasonErr
	c.mu.Unlock()
	s.quota.leave(c.ticket)
	if who := c.login.counted; who != nil {
		s.quota.release(*who)
	}
	s.mu.Lock()
	delete(s.conns, c)
	s.checkEmpty()
	s.mu.Unlock()
	s.opts.Observer.ConnClosed(c.listener, string(reason), c.isOpened())
	if reason.routine() {
		s.log.Debug("connection ended", "reason", reason, "err", err, "remote", c.remote, "conn", c.id)
		return
	}
	clientID := c.clientID[:min(len(c.clientID), maxLoggedClientIDBytes)]
	s.warn("connection closed", "reason", reason, "err", err, "client", clientID, "remote", c.remote, "listener", c.listener, "conn", c.id)
}

// panicked reports a panic that ends one connection.
func (s *Server) panicked(where string, c *Conn, p any, stack []byte) {
	s.opts.Observer.Panicked(where)
	s.log.Error("a panic was contained by closing the connection; this is a bug", "where", where, "panic", p,
		"remote", c.remote, "conn", c.id, "stack", string(stack))
}

// warn logs a problem caused by a client, at most maxWarnings lines a second.
func (s *Server) warn(msg string, args ...any) {
	suppressed, ok := s.warnings.allow(time.Now())
	if !ok {
		return
	}
	if suppressed > 0 {
		args = append(args, "suppressed_before", suppressed)
	}
	s.log.Warn(msg, args...)
}

// sizeHint returns the recent size of answers to an API. encode starts with a buffer of
// that size.
func (s *Server) sizeHint(key int16) *atomic.Int32 {
	if key < 0 || int(key) >= len(s.hints) {
		return &s.hints[len(s.hints)-1]
	}
	return &s.hints[key]
}

// Stats returns the current sizes (see telemetry.Registry.CollectSockets).
func (s *Server) Stats() telemetry.SocketStats {
	used, waiting := s.memory.inUse()
	s.mu.Lock()
	n := len(s.conns)
	s.mu.Unlock()
	return telemetry.SocketStats{
		Connections: n, RequestsInFlight: int(s.inFlight.Load()),
		RequestMemoryBytes: used, RequestMemoryLimit: s.opts.RequestMemoryBytes, BudgetWaiters: waiting,
	}
}
