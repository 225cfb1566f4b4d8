package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/auth/authn"
	"github.com/tidemark-io/tidemark/internal/node/auth/keywatch"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/eventlog"
	"github.com/tidemark-io/tidemark/internal/node/handlers"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum/membership"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumnet"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirrorfetch"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/diskwatch"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/weblogin"
)

// Options configure Run, in addition to the node's configuration.
type Options struct {
	// Out receives the startup screen. If it is nil, Logger gets a line in its place.
	Out io.Writer
	// Logger receives all other messages.
	Logger *slog.Logger
	// LogLevel is the level of Logger, or nil. The node sets it to log.level, and clients change it.
	LogLevel *slog.LevelVar
	// Program is the command by which the user started this program.
	Program string
	// Version is the version shown on the startup screen and in the metrics.
	Version string
	// Services run in a broker, beside the schema registry.
	Services []Service
	// OpenMirrorSource makes the client with which a broker reaches the source of a mirror. Without it, none copies.
	OpenMirrorSource mirrorfetch.Open
	// Started, unless it is nil, is called once when the node serves.
	Started func()

	fs   vfs.FS // set by tests; nil is the operating system's
	past past
	// connect is set by tests, and becomes base.connect.
	connect func(ctx context.Context, addr string) (net.Conn, error)
}

// Server is a running node: its roles, and the order in which their parts start.
type Server struct {
	*base
	broker     *brokerRole     // nil without the role
	controller *controllerRole // nil without the role

	admin       *telemetry.Admin // nil without one
	services    []startedService
	adminLogins weblogin.Limiter       // of them too
	starting    atomic.Pointer[string] // the step of the start that runs; nil afterwards
}

// base is what both roles use.
type base struct {
	cfg     *config.ServerConfig
	opts    Options
	log     *slog.Logger
	metrics *telemetry.Registry
	fs      *diskwatch.FS
	dirs    *logdir.Set
	history *eventlog.Log
	memory  *memory.Budget // nil without a limit

	// The listeners are bound before the parts that answer requests exist. Their
	// handlers are set just before Serve.
	clients, controllers       *network.Server
	brokerAPIs, controllerAPIs lateHandler
	tls                        map[string]*keywatch.Keys // by listener name
	httpKeys                   *keywatch.Keys            // of the admin listener and the services; nil for plain HTTP
	logins                     *authn.Service

	// dryRun is nil except in Check.
	dryRun *dryRun

	// A Guest sets these two. connect opens a socket to another node, and nil means net.Dialer.
	isGuest bool
	connect func(ctx context.Context, addr string) (net.Conn, error)

	toBrokers, toControllers *peer.Dialer
	anyController            *peer.Peers
	transition               transition

	node        *quorum.Node
	voters      *quorumnet.Client
	loader      *loader.Loader
	snapshots   *loader.SnapshotGenerator
	authorizer  *handlers.Authorizer
	auditor     *handlers.Auditor
	quotas      *handlers.Quotas
	channel     *peer.Channel   // to the active controller, for what has no connection of its own
	channels    []*peer.Channel // all that lead there
	pointed     pointed
	incarnation types.UUID // of this start, for the controller

	stops      []stop
	collectors []func(*telemetry.Registry)
	background context.Context // ends the work that nothing waits for
	fatal      chan error      // the first failure that the node cannot survive
	// restart asks runOnce for another start. It is nil until the node has started, and in a Guest.
	restart atomic.Pointer[context.CancelFunc]
}

// runOnce is Run, without a second try after a refusal.
func runOnce(ctx context.Context, cfg config.ServerConfig, o Options) error {
	limitGarbage()
	s := newServer(cfg, o)
	watching, stopWatching := context.WithCancel(context.Background())
	defer stopWatching()
	go s.fs.Run(watching)
	s.watchMemory(watching)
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
	restartDue := s.allowRestart(watching)
	if o.Started != nil {
		o.Started()
	}
	select {
	case <-ctx.Done():
		return s.stop()
	case <-restartDue:
		return s.stopToRestart(ctx)
	case err := <-s.fatal:
		s.abandon()
		return fmt.Errorf("the node cannot go on: %w", err)
	}
}

func newServer(cfg config.ServerConfig, o Options) *Server {
	cfg = lockOwnController(cfg)
	s := &Server{base: &base{cfg: &cfg, opts: o, log: o.Logger, connect: o.connect, fatal: make(chan error, 1)}}
	s.memory = memory.NewBudget(cfg.Memory.StateBytes)
	s.authorizer = handlers.NewAuthorizer(cfg.Authorizer)
	s.quotas = handlers.NewQuotas(cfg.Quotas, monotonicMs())
	if cfg.IsController {
		s.controller = &controllerRole{base: s.base}
	}
	if cfg.IsBroker {
		s.broker = &brokerRole{base: s.base, controller: s.controller, inForce: cfg}
	}
	background, stopBackground := context.WithCancel(context.Background())
	s.background = background
	s.onRelease(stopBackgroundWork, infallible(stopBackground))
	if o.fs == nil {
		o.fs = vfs.OS()
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.prepareHistory()
	s.fs = diskwatch.New(o.fs, s.directories(), s.log)
	if s.opts.LogLevel == nil {
		s.opts.LogLevel = new(slog.LevelVar)
	}
	level, _ := telemetry.ParseLogLevel(cfg.LogLevel) // the configuration has been checked
	s.opts.LogLevel.Set(level)
	return s
}

// die reports a failure that the node cannot survive. Only the first one counts.
func (s *base) die(err error) {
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
//  2. The data directories are locked, and compared with the node's record. A single node formats
//     them at its first start. If this step or the next refuses, a node of a cluster asks its peers (mend.go).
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
//  9. The metrics of all parts appear on the admin listener. A controller that has just joined
//     asks for its vote.
func (s *Server) start(ctx context.Context) error {
	for _, st := range s.steps() {
		s.starting.Store(&st.name)
		if err := st.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", st.name, err)
		}
	}
	s.starting.Store(nil)
	if open := cmp.Or(s.exposed(), s.exposedLocally()); open != "" {
		s.log.Warn(open)
	}
	s.banner()
	s.tellSystemd("READY=1")
	return nil
}

func (s *Server) steps() []step { return slices.Concat(s.localSteps(), s.clusterSteps()) }

// localSteps need only the settings and this machine. Check runs them too, so whatever can refuse a start for such a
// reason belongs here. They write only through s.fs. A step that writes elsewhere, serves or connects must leave that
// out if s.dryRun is set.
func (s *Server) localSteps() []step {
	b, c := s.broker, s.controller
	return neededSteps([]step{
		{"open the keys of the listeners", s.openTLS, true},
		{"prepare the connections to other nodes", s.openDialers, true},
		{"prepare the logins", s.openLogins, true},
		{"open the audit log", s.openAuditor, true},
		{"prepare the tiered storage", b.openStore, b != nil},
		{"open the listeners", s.openListeners, true},
		{"open the data directories", s.openDirectories, true},
		{"look for the end of the transition", s.openTransition, true},
		{"open the metadata log", s.openQuorum, true},
		{"prepare the controller", c.open, c != nil},
		{"open the logs", b.openLogs, b != nil},
		{"prepare the coordinators", b.openCoordinators, b != nil},
	})
}

// clusterSteps make the node a member of its cluster.
func (s *Server) clusterSteps() []step {
	b, c := s.broker, s.controller
	return neededSteps([]step{
		{"keep the history", s.keepHistory, true},
		{"follow the metadata", s.followMetadata, true},
		{"record the findings", s.recordFindings, true},
		{"keep the node's record", s.keepRecord, true},
		{"collect the metrics of the quorum", s.collectQuorumMetrics, true},
		{"serve the controller listener", c.serve, c != nil},
		{"register with the controller", b.register, b != nil},
		{"serve clients", b.serveClients, b != nil},
		{"collect the metrics", s.collectMetrics, true},
		{"remove a replaced metadata log", s.removeReplacedLogs, true},
		{"join the voters", c.joinVoters, c != nil},
	})
}

func neededSteps(all []step) []step {
	return slices.DeleteFunc(all, func(st step) bool { return !st.needed })
}

// collect notes how a part registers the metrics that are read only when somebody scrapes them. They
// appear when the node has started, so a sample may use all of its parts.
func (s *base) collect(register func(*telemetry.Registry)) {
	s.collectors = append(s.collectors, register)
}

func (s *base) collectMetrics(context.Context) error {
	for _, register := range s.collectors {
		register(s.metrics)
	}
	return nil
}

// awaitOrDie waits until done is closed. It returns an error if the node fails, ctx
// ends, or initial.broker.registration.timeout.ms passes.
func (s *base) awaitOrDie(ctx context.Context, what string, done <-chan struct{}) error {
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
				"a new cluster needs all its controllers, an existing one a majority that has its metadata. %s", err, st.WaitingFor, membership.AdviceForEmptyVoters)
		} else if st.Doubt != nil {
			err = fmt.Errorf("%w: %w", err, st.Doubt)
		} else if !s.cfg.Alone && st.LeaderID < 0 {
			err = fmt.Errorf("%w: no controller is active; start a majority of the controllers, and check that they can reach each other", err)
		}
		if trouble := errors.Join(s.diskTrouble(), s.peerTrouble()); trouble != nil {
			err = fmt.Errorf("%w: %w", err, trouble)
		}
		return err
	}
}

// contained returns a function that counts and logs a panic that the process survived.
func (s *base) contained(where string) func(any) {
	return func(recovered any) {
		s.metrics.Panicked(where)
		s.log.Error("a panic was contained; this is a bug", "where", where, "panic", recovered, "stack", string(debug.Stack()))
	}
}

// monotonicMs returns a clock for sessions and timeouts. Adjustments of the system time
// do not affect it.
func monotonicMs() func() int64 {
	start := time.Now()
	return func() int64 { return time.Since(start).Milliseconds() }
}
