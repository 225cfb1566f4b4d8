package server

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// openListeners binds every port. If one is taken, the start fails before a data
// directory is touched. If a port is 0, the real one is known before this node
// registers its address.
func (s *Server) openListeners(ctx context.Context) error {
	s.metrics = telemetry.New(s.opts.Version)
	var err error
	if s.clients, err = s.newNetwork(s.cfg.Listeners, &s.brokerAPIs, false); err != nil {
		return err
	}
	if s.broker != nil {
		s.clients.WatchStorage(s.broker.storageShort)
	}
	s.onRelease(stopListeners, s.clients.Close)
	if s.controllers, err = s.newNetwork(s.cfg.ControllerListeners, &s.controllerAPIs, true); err != nil {
		return err
	}
	s.onRelease(stopListeners, s.controllers.Close)
	s.collect(func(m *telemetry.Registry) {
		m.CollectSockets("broker", s.clients.Stats)
		m.CollectSockets("controller", s.controllers.Stats)
	})
	if s.cfg.AdminListener != "" || s.cfg.RegistryListener != "" {
		if s.httpKeys, err = s.adminKeys(); err != nil {
			return err
		}
	}
	if s.dryRun != nil {
		return s.tryPorts(ctx)
	}
	if err := s.clients.Listen(); err != nil {
		return err
	}
	if err := s.controllers.Listen(); err != nil {
		return err
	}
	return s.serveHTTP()
}

// storageShort reports whether a disk or the cache of tiered storage needs what unread responses may hold. It is called
// only once clients are served.
func (b *brokerRole) storageShort() bool {
	diskShort := slices.ContainsFunc(b.dataDirs(), func(d *logdir.Dir) bool { return b.fs.Short(d.Path) })
	return diskShort || b.remote.CacheFull()
}

// bytesPerLogin is the memory that allows one more connection without a login. They then never take all places.
const bytesPerLogin = 256 << 10

func (s *base) newNetwork(endpoints []types.Endpoint, h network.Handler, protected bool) (*network.Server, error) {
	n := s.cfg.Network
	o := network.Options{
		MaxRequestBytes: n.SocketRequestMaxBytes,
		MaxIdle:         idleTime(n.ConnectionsMaxIdleMs),
		SendBufferBytes: n.SocketSendBufferBytes, ReceiveBufferBytes: n.SocketReceiveBufferBytes,
		Observer: s.metrics.Network(), Logger: s.log,
	}
	s.budgetNetwork(&o)
	o.Limits.PerListener = s.cfg.MaxConnections
	if !protected {
		o.Memory = s.memory
		o.MaxUnauthenticated = int(min(s.cfg.Memory.LimitBytes/bytesPerLogin, network.DefaultMaxUnauthenticated))
		o.AddressRate = s.quotas.Connect
		o.Limits = s.connectionLimits(*s.cfg)
	}
	for _, e := range endpoints {
		l := network.Listener{Name: e.Listener, Addr: net.JoinHostPort(e.Host, fmt.Sprint(e.Port)), Protected: protected}
		l.FindNeighbours = s.cfg.AdvertiseReached && !protected
		l.ForBrokers = e.Listener == s.cfg.InterBrokerListener
		// As in Kafka, only if clients have another listener. Otherwise the limits would hold for nobody.
		if l.ForBrokers && len(endpoints) > 1 {
			l.Protected, l.Shared = true, true
		}
		if t := s.tls[e.Listener]; t != nil {
			l.TLS = t.Server()
		}
		o.Listeners = append(o.Listeners, l)
	}
	s.demandLogins(&o)
	h = s.allowTransition(&o, h)
	return network.NewServer(o, h)
}

// forever is longer than any process runs, and short enough to be added to a time.
const forever = 100 * 365 * 24 * time.Hour

// idleTime returns connections.max.idle.ms as a duration. A negative value allows any
// idle time.
func idleTime(ms int64) time.Duration {
	if ms < 0 || ms > forever.Milliseconds() {
		return forever
	}
	return time.Duration(ms) * time.Millisecond
}

// boundEndpoints returns the addresses that others should connect to: the advertised
// host, and the real port if the configured one is 0.
func boundEndpoints(advertised, bind []types.Endpoint, srv *network.Server) []types.Endpoint {
	out := make([]types.Endpoint, 0, len(advertised))
	for _, e := range advertised {
		if e.Port == 0 {
			if a, ok := srv.Addr(e.Listener).(*net.TCPAddr); ok {
				e.Port = int32(a.Port)
			}
		}
		if e.Host == "" || e.Host == "0.0.0.0" || e.Host == "::" {
			e.Host = hostFor(e.Listener, bind)
		}
		out = append(out, e)
	}
	return out
}

// hostFor returns the host to advertise for a listener: the address it is bound to, or
// this machine's name if it is bound to all interfaces.
func hostFor(listener string, bind []types.Endpoint) string {
	for _, b := range bind {
		if b.Listener == listener && b.Host != "" && b.Host != "0.0.0.0" && b.Host != "::" {
			return b.Host
		}
	}
	if name, err := os.Hostname(); err == nil {
		return name
	}
	return "localhost"
}

func (s *base) brokerEndpoints() []types.Endpoint {
	return boundEndpoints(s.cfg.Advertised, s.cfg.Listeners, s.clients)
}

func (s *base) controllerEndpoints() []types.Endpoint {
	return boundEndpoints(s.cfg.ControllerAdvertised, s.cfg.ControllerListeners, s.controllers)
}

// lateHandler is a handler that is set after its listener is bound and before the first
// connection is accepted.
type lateHandler struct{ network.Handler }
