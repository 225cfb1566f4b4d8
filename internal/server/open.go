package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/quorum"
	"github.com/tidemark-io/tidemark/internal/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/quorumnet"
	"github.com/tidemark-io/tidemark/internal/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/telemetry"
	"github.com/tidemark-io/tidemark/internal/types"
)

// openDirectories locks the data directories. A single node formats them at its first start.
func (s *Server) openDirectories(context.Context) error {
	clusterID, err := s.formatAtFirstStart()
	if err != nil {
		return err
	}
	set, err := logdir.OpenAll(logdir.Options{
		FS: s.fs, Paths: s.directories(), NodeID: s.cfg.NodeID, ClusterID: clusterID, Format: s.cfg.Alone, Random: rand.Reader, Now: time.Now(),
		OnOffline: s.dataDirFailed,
		OnReport:  func(path string, what error) { s.log.Warn("repaired", "path", path, "what", what) },
	})
	if errors.Is(err, logdir.ErrNotFormatted) {
		return fmt.Errorf("%w; %w", err, config.ErrNeedsFormat)
	}
	if err != nil {
		return err
	}
	s.dirs = set
	for path, err := range set.Failed {
		s.log.Error("a data directory cannot be used; its partitions are offline", "path", path, "error", err)
	}
	if s.cfg.IsBroker && len(s.dataDirs()) == 0 {
		return fmt.Errorf("no data directory is usable: %w", errors.Join(slices.Collect(maps.Values(set.Failed))...))
	}
	if s.metadataDir() == nil {
		return fmt.Errorf("the metadata directory %s is not usable: %w", s.cfg.MetadataDir, set.Failed[s.cfg.MetadataDir])
	}
	return nil
}

// directories returns log.dirs, and also metadata.log.dir if that is a different directory.
func (s *Server) directories() []string {
	for _, d := range s.cfg.DataDirs {
		if filepath.Clean(d) == filepath.Clean(s.cfg.MetadataDir) {
			return s.cfg.DataDirs
		}
	}
	return append(append([]string{}, s.cfg.DataDirs...), s.cfg.MetadataDir)
}

func (s *Server) metadataDir() *logdir.Dir {
	for _, d := range s.dirs.Dirs {
		if filepath.Clean(d.Path) == filepath.Clean(s.cfg.MetadataDir) {
			return d
		}
	}
	return nil
}

// openListeners binds every port. If one is taken, the start fails before a data
// directory is touched. If a port is 0, the real one is known before this node
// registers its address.
func (s *Server) openListeners(context.Context) error {
	s.metrics = telemetry.New(s.opts.Version)
	var err error
	if s.clients, err = s.newNetwork(s.cfg.Listeners, &s.brokerAPIs, false); err != nil {
		return err
	}
	if s.controller, err = s.newNetwork(s.cfg.ControllerListeners, &s.controllerAPIs, true); err != nil {
		return err
	}
	if err := s.clients.Listen(); err != nil {
		return err
	}
	if err := s.controller.Listen(); err != nil {
		return err
	}
	return s.serveAdmin()
}

func (s *Server) newNetwork(endpoints []types.Endpoint, h network.Handler, protected bool) (*network.Server, error) {
	n := s.cfg.Network
	o := network.Options{
		MaxRequestBytes:    n.SocketRequestMaxBytes,
		RequestMemoryBytes: max(0, n.QueuedMaxRequestBytes),
		MaxIdle:            idleTime(n.ConnectionsMaxIdleMs),
		SendBufferBytes:    n.SocketSendBufferBytes, ReceiveBufferBytes: n.SocketReceiveBufferBytes,
		Observer: s.metrics.Network(), Logger: s.log,
	}
	if !protected {
		o.Limits = s.connectionLimits(*s.cfg)
	}
	for _, e := range endpoints {
		l := network.Listener{Name: e.Listener, Addr: net.JoinHostPort(e.Host, fmt.Sprint(e.Port)), Protected: protected}
		// As in Kafka, only if clients have another listener. Otherwise the limits would hold for nobody.
		if e.Listener == s.cfg.InterBrokerListener && len(endpoints) > 1 {
			l.Protected, l.Shared = true, true
		}
		if t := s.tls[e.Listener]; t != nil {
			l.TLS = t.config()
		}
		o.Listeners = append(o.Listeners, l)
	}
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

func (s *Server) brokerEndpoints() []types.Endpoint {
	return boundEndpoints(s.cfg.Advertised, s.cfg.Listeners, s.clients)
}

func (s *Server) controllerEndpoints() []types.Endpoint {
	return boundEndpoints(s.cfg.ControllerAdvertised, s.cfg.ControllerListeners, s.controller)
}

// openQuorum opens the metadata log: as a voter on a controller, otherwise as an observer.
func (s *Server) openQuorum(context.Context) (err error) {
	if err := s.ensureMetadataLog(); err != nil {
		return err
	}
	if s.incarnation, err = types.NewUUID(rand.Reader); err != nil {
		return err
	}
	dir := s.metadataDir()
	s.voters = quorumnet.New(quorumnet.Options{ClusterID: s.dirs.ClusterID, NodeID: s.cfg.NodeID, DirectoryID: dir.ID, Config: s.cfg.Quorum, Logger: s.log})
	o := quorum.Options{
		FS: s.fs, Dir: dir.Path, NodeID: s.cfg.NodeID, DirectoryID: dir.ID, ClusterID: s.dirs.ClusterID,
		Endpoints: s.controllerEndpoints(), Config: s.cfg.Quorum, Transport: s.voters,
		OnFatal: s.die, OnSync: s.metrics.Storage().MetadataSync, Logger: s.log,
	}
	if !s.cfg.Alone {
		for _, v := range s.cfg.Voters {
			o.StaticVoters = append(o.StaticVoters, s.voter(v, types.UUID{}))
		}
	}
	if !s.cfg.IsController {
		o.Fetcher, o.BootstrapServers = s.voters, s.cfg.BootstrapServers
	}
	if s.node, err = quorum.Open(o); err != nil {
		return err
	}
	s.loader = loader.New(loader.Options{Logger: s.log, OnError: s.die})
	s.openChannels()
	return nil
}

// openController prepares the controller, which is active while this node leads the quorum.
func (s *Server) openController(context.Context) error {
	bootstrap, err := quorum.ReadBootstrap(s.fs, s.metadataDir().Path)
	if err != nil {
		return err
	}
	core := controller.Options{Node: s.cfg.Node, ClusterID: s.dirs.ClusterID, Config: s.cfg.Controller, IncarnationID: s.incarnation, KRaftVersion: s.kraftVersion()}
	for _, v := range s.node.Status().Voters {
		core.Voters = append(core.Voters, v.NodeID)
	}
	s.shell = quorumcontroller.New(quorumcontroller.Options{
		Log: s.node, AwaitImage: s.loader.AwaitApplied, Core: core, Bootstrap: bootstrap,
		NowMs: monotonicMs(), OnFatal: s.die, Logger: s.log,
	})
	s.failover = newFailover(s)
	return nil
}

// monotonicMs returns a clock for sessions and timeouts. Adjustments of the system time
// do not affect it.
func monotonicMs() func() int64 {
	start := time.Now()
	return func() int64 { return time.Since(start).Milliseconds() }
}
