package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/coordinator/groupservice"
	"github.com/tidemark-io/tidemark/internal/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/handlers"
	"github.com/tidemark-io/tidemark/internal/lifecycle"
	"github.com/tidemark-io/tidemark/internal/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/quorum"
	"github.com/tidemark-io/tidemark/internal/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/quorumnet"
	"github.com/tidemark-io/tidemark/internal/replica"
	"github.com/tidemark-io/tidemark/internal/storage/log"
	"github.com/tidemark-io/tidemark/internal/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/telemetry"
	"github.com/tidemark-io/tidemark/internal/types"
	"github.com/tidemark-io/tidemark/internal/vfs"
	"github.com/tidemark-io/tidemark/internal/vfs/diskwatch"
)

// Time limits of a clean stop. Requests are usually answered much faster, and process
// managers wait longer than all of them together before they kill.
const (
	finishProducesTimeout     = time.Second // do not wait for slow followers; the next leader will
	controlledShutdownTimeout = 5 * time.Second
	handOverTimeout           = 2 * time.Second
	drainTimeout              = 5 * time.Second
)

// Options configure Run, in addition to the node's configuration.
type Options struct {
	// Out receives the startup screen.
	Out io.Writer
	// Logger receives all other messages.
	Logger *slog.Logger
	// Program is the command by which the user started this program.
	Program string
	// Version is the version shown on the startup screen and in the metrics.
	Version string
	// Pages makes the web pages that the admin listener serves; nil serves none.
	Pages func(PagesOptions) Pages

	fs vfs.FS // set by tests; nil is the operating system's
}

// Server is a running node. The parts of a role that it does not have are nil.
type Server struct {
	cfg  *config.ServerConfig
	opts Options
	log  *slog.Logger
	fs   *diskwatch.FS

	dirs       *logdir.Set
	metrics    *telemetry.Registry
	node       *quorum.Node
	loader     *loader.Loader
	snapshots  *loader.SnapshotGenerator
	shell      *quorumcontroller.Shell
	logs       *log.Manager
	replicas   *replica.Manager
	voters     *quorumnet.Client
	failover   *failover
	channel    *lifecycle.Channel // to the controller, for all but the next two
	heartbeats *lifecycle.Channel
	isrChannel *lifecycle.Channel
	broker     *lifecycle.Broker
	producers  *lifecycle.ProducerIDs
	groups     *groupservice.Service

	transactions *txnservice.Service
	brokers      *lifecycle.Peers

	quotas     *handlers.Quotas
	clients    *network.Server
	controller *network.Server
	// The listeners are bound before the parts that answer requests exist. Their
	// handlers are set just before Serve.
	brokerAPIs, controllerAPIs lateHandler
	tls                        map[string]*listenerTLS // by listener name
	inForce                    config.ServerConfig     // with changes at run time; used only by followSettings
	admin                      *telemetry.Admin        // nil without one
	pages                      Pages                   // nil without them
	starting                   atomic.Pointer[string]  // the step of the start that runs; nil afterwards

	incarnation types.UUID // of this start, for the controller
	// background ends the work that nothing waits for.
	background     context.Context
	stopBackground context.CancelFunc

	fatal chan error // the first failure that the node cannot survive
}

// Run starts a node, serves until ctx ends, and then stops it. It returns nil after a
// clean stop.
func Run(ctx context.Context, cfg config.ServerConfig, o Options) error {
	s := newServer(cfg, o)
	watching, stopWatching := context.WithCancel(context.Background())
	defer stopWatching()
	go s.fs.Run(watching)
	for _, w := range cfg.Warnings {
		s.log.Warn(w)
	}
	if err := s.start(ctx); err != nil {
		s.abandon()
		if errors.Is(err, context.Canceled) && ctx.Err() != nil {
			return nil
		}
		return err
	}
	select {
	case <-ctx.Done():
		return s.stop()
	case err := <-s.fatal:
		s.abandon()
		return fmt.Errorf("the node cannot go on: %w", err)
	}
}

func newServer(cfg config.ServerConfig, o Options) *Server {
	s := &Server{cfg: &cfg, opts: o, log: o.Logger, inForce: cfg, fatal: make(chan error, 1)}
	s.background, s.stopBackground = context.WithCancel(context.Background())
	if o.fs == nil {
		o.fs = vfs.OS()
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.fs = diskwatch.New(o.fs, s.directories(), s.log)
	if s.opts.Out == nil {
		s.opts.Out = io.Discard
	}
	return s
}

// lateHandler is a handler that is set after its listener is bound and before the first
// connection is accepted.
type lateHandler struct{ network.Handler }

// die reports a failure that the node cannot survive. Only the first one counts.
func (s *Server) die(err error) {
	select {
	case s.fatal <- err:
	default:
	}
}

// step is one step of the start. Errors contain its name.
type step struct {
	name   string
	run    func(context.Context) error
	needed bool // by the roles of this node
}

// start starts the parts of the node in this order. It leaves out those of a role that the
// node does not have.
//
//  1. Keys and listeners come first because they fail most often. A wrong certificate
//     or a port in use ends the start before a data directory is created. Connections
//     wait in the kernel until step 6 or 8. Only the admin listener serves at once, since
//     recovery may take long, and whoever probes the process must see that it lives.
//  2. The data directories are locked. A single node formats them at its first start.
//  3. The metadata log is opened. A single node first formats it with the
//     controller's address, which is known since the listeners are bound.
//  4. The partitions' logs are opened and, after a crash, recovered. This must be done
//     before the broker registers, because it then tells the controller which data
//     directories work.
//  5. The quorum starts, and with it most of what follows the metadata log. A single node
//     elects itself here. In a cluster, step 7 waits for a majority of the voters.
//  6. The controller listener accepts connections. This broker needs it for the next
//     step if it is its own controller.
//  7. The broker registers. Only when it has read its own registration do the replicas and
//     the groups follow the metadata (see register). The broker sets aside the logs of
//     deleted topics and starts retention. Then it waits until the controller unfences it.
//  8. The client listeners accept connections.
//  9. The metrics of all parts appear on the admin listener.
func (s *Server) start(ctx context.Context) error {
	for _, st := range s.steps() {
		s.starting.Store(&st.name)
		if err := st.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", st.name, err)
		}
	}
	s.starting.Store(nil)
	s.banner()
	s.tellSystemd("READY=1")
	return nil
}

func (s *Server) steps() []step {
	return slices.DeleteFunc([]step{
		{"open the keys of the listeners", func(context.Context) error { return s.openTLS() }, true},
		{"open the listeners", s.openListeners, true},
		{"open the data directories", s.openDirectories, true},
		{"open the metadata log", s.openQuorum, true},
		{"prepare the controller", s.openController, s.cfg.IsController},
		{"open the logs", s.openLogs, s.cfg.IsBroker},
		{"follow the metadata", s.followMetadata, true},
		{"serve the controller listener", s.serveController, s.cfg.IsController},
		{"register with the controller", s.register, s.cfg.IsBroker},
		{"serve clients", s.serveClients, s.cfg.IsBroker},
		{"collect the metrics", s.collectMetrics, true},
	}, func(st step) bool { return !st.needed })
}

// stop stops the node so that nothing acknowledged is lost and the next start needs no
// recovery. Each part stops before the parts it uses:
//
//  1. New appends are refused, and earlier ones are acknowledged. Clients would
//     otherwise send them again after the restart (see FinishProduces).
//  2. The controller moves the leaderships to other brokers. Clients are still served,
//     so they learn of the new leaders.
//  3. The client listeners close. Requests in flight are answered first.
//  4. Heartbeats, the coordinators and the replicas stop. The replicas answer what still
//     waits and write their high watermarks.
//  5. If this node leads the quorum, another voter takes over. That comes only now, so that
//     step 2 is not disturbed. The controller stops, and then the loader, which passes
//     metadata to the replicas.
//  6. The partitions' logs are flushed and closed, and the metadata log is closed.
//  7. The clean-shutdown markers are written. They tell the next start to skip
//     recovery, so nothing may change a log after them.
//
// Steps 1 to 3 and 5 have time limits. If one passes, the stop continues, since step 6 flushes
// the logs in any case.
func (s *Server) stop() error {
	s.log.Info("stopping")
	s.tellSystemd("STOPPING=1")
	if s.pages != nil { // a client of this node that would go on asking
		s.pages.Close()
	}
	if s.cfg.IsBroker {
		s.stopBroker()
	}
	s.stopBackground()
	for _, c := range s.channels() {
		c.Close()
	}
	s.handOver()
	err := errors.Join(s.clients.Close(), s.controller.Close())
	s.voters.Close()
	if s.cfg.IsController {
		s.shell.Close()
	}
	s.loader.Close()
	s.snapshots.Wait()
	var clean []*logdir.Dir
	var closed error
	if s.cfg.IsBroker {
		clean, closed = s.logs.Close(true)
	}
	err = errors.Join(err, s.admin.Close(), s.node.Close(), closed, s.markClean(clean))
	if err == nil {
		s.log.Info("stopped cleanly")
	}
	return err
}

// stopBroker does steps 1 to 4 of stop.
func (s *Server) stopBroker() {
	ctx, cancel := context.WithTimeout(context.Background(), finishProducesTimeout)
	s.replicas.FinishProduces(ctx)
	cancel()
	if s.cfg.Lifecycle.ControlledShutdown {
		s.moveLeaderships()
	}
	ctx, cancel = context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	if err := s.clients.Drain(ctx); err != nil {
		s.log.Warn("some connections had to be cut", "error", err)
	}
	s.broker.Close()
	s.transactions.Close()
	s.brokers.Close()
	s.groups.Close()
	s.replicas.Close()
}

func (s *Server) handOver() {
	ctx, cancel := context.WithTimeout(context.Background(), handOverTimeout)
	defer cancel()
	if err := s.node.HandOver(ctx); err != nil {
		s.log.Warn("no other controller took over in time", "error", err)
	}
}

// moveLeaderships asks the controller for a controlled shutdown and waits until it
// allows the broker to stop.
func (s *Server) moveLeaderships() {
	ctx, cancel := context.WithTimeout(context.Background(), controlledShutdownTimeout)
	defer cancel()
	if err := s.broker.Shutdown(ctx); err != nil {
		s.log.Warn("the controller did not let go in time; stopping all the same", "error", err)
	}
}

// markClean writes the clean-shutdown marker in each data directory whose logs were all
// closed without an error. It then releases all data directories.
func (s *Server) markClean(clean []*logdir.Dir) error {
	var errs []error
	for _, d := range s.dirs.Dirs {
		if slices.Contains(clean, d) {
			errs = append(errs, d.CloseClean(s.broker.Epoch()))
		} else {
			errs = append(errs, d.Close())
		}
	}
	return errors.Join(errs...)
}

// abandon releases listeners and data directories after a failed start or a fatal
// error. It writes no clean-shutdown marker, so the next start recovers the logs.
func (s *Server) abandon() {
	s.stopBackground()
	if s.voters != nil {
		s.voters.Close()
	}
	if s.pages != nil {
		s.pages.Close()
	}
	if s.clients != nil {
		s.clients.Close()
	}
	if s.controller != nil {
		s.controller.Close()
	}
	s.admin.Close()
	if s.dirs != nil {
		for _, d := range s.dirs.Dirs {
			d.Close()
		}
	}
}

// awaitOrDie waits until done is closed. It returns an error if the node fails, ctx
// ends, or initial.broker.registration.timeout.ms passes.
func (s *Server) awaitOrDie(ctx context.Context, what string, done <-chan struct{}) error {
	timeout := time.NewTimer(time.Duration(s.cfg.Lifecycle.RegistrationTimeoutMs) * time.Millisecond)
	defer timeout.Stop()
	select {
	case <-done:
		return nil
	case err := <-s.fatal:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-timeout.C:
		err := fmt.Errorf("%s took longer than initial.broker.registration.timeout.ms (%d ms)", what, s.cfg.Lifecycle.RegistrationTimeoutMs)
		if st := s.node.Status(); len(st.WaitingFor) > 0 {
			err = fmt.Errorf("%w: this controller's metadata log is empty or incomplete, and it waits for the controllers %v; "+
				"a new cluster needs all its controllers, an existing one a majority that has its metadata", err, st.WaitingFor)
		} else if !s.cfg.Alone && st.LeaderID < 0 {
			err = fmt.Errorf("%w: no controller is active; start a majority of the controllers, and check that they can reach each other", err)
		}
		if disk := s.diskTrouble(); disk != nil {
			err = fmt.Errorf("%w: %w", err, disk)
		}
		return err
	}
}
