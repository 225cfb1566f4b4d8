package server

import (
	"context"
	"fmt"
	"maps"
	rand2 "math/rand/v2"
	"path/filepath"
	"runtime/debug"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/fetchsession"
	"github.com/tidemark-io/tidemark/internal/handlers"
	"github.com/tidemark-io/tidemark/internal/lifecycle"
	"github.com/tidemark-io/tidemark/internal/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/quorum"
	"github.com/tidemark-io/tidemark/internal/replica"
	"github.com/tidemark-io/tidemark/internal/storage/flusher"
	"github.com/tidemark-io/tidemark/internal/storage/log"
	"github.com/tidemark-io/tidemark/internal/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/types"
)

// maxOpenFiles bounds the files that the logs keep open, however many descriptors there are. It is
// enough for the active segments of some thousand busy partitions.
const maxOpenFiles = 16_384

// openLogs opens the partitions' logs and recovers them after a crash.
func (s *Server) openLogs(context.Context) error {
	s.newBroker() // first, because a data directory may fail during recovery
	s.replicas = replica.New(replica.Options{
		NodeID: s.cfg.NodeID, Dirs: s.dataDirs(), FailedDirs: slices.Sorted(maps.Keys(s.dirs.Failed)), TopicConfig: s.topicConfig,
		Config: s.cfg.Replica, Logger: s.log, OnPanic: s.contained("purgatory"),
		Controller: &isrSender{nodeID: s.cfg.NodeID, epoch: s.broker.Epoch, send: s.isrChannel.Send},
		Listener:   s.cfg.InterBrokerListener, BrokerEpoch: s.broker.Epoch,
		Dial:        s.dialPeer,
		OnDirFailed: func(id types.UUID, _ error) { s.broker.DirOffline(id) },
	})
	descriptors := int(min(network.DescriptorLimit(), 1<<20))
	var err error
	s.logs, err = log.OpenManager(log.ManagerOptions{
		FS: s.fs, Dirs: s.dataDirs(), Config: s.cfg.Log, Cleaner: s.cfg.Cleaner, Defaults: s.cfg.TopicDefaults, Flusher: flusher.Options{Observer: s.metrics.Storage()},
		OnDurable: s.replicas.OnDurable, OnDirOffline: s.replicas.OnDirOffline, Logger: s.log,
		ProducerExpirationCheckMs: s.cfg.ProducerExpirationCheckMs,

		MaxOpenFiles: min(descriptors/4, maxOpenFiles), MaxJournaledLogs: max(1, descriptors/16/max(1, len(s.dataDirs()))),
	})
	if err != nil {
		return err
	}
	s.broker.Cordon(s.logs.Cordoned())
	s.replicas.Start(s.logs)
	s.groups = s.newGroups()
	s.openTransactions()
	s.replicas.SetLeadership(s.groups, s.transactions.Leadership())
	return nil
}

// contained returns a function that counts and logs a panic that the process survived.
func (s *Server) contained(where string) func(any) {
	return func(recovered any) {
		s.metrics.Panicked(where)
		s.log.Error("a panic was contained; this is a bug", "where", where, "panic", recovered, "stack", string(debug.Stack()))
	}
}

// dataDirs returns the open data directories that hold partitions. It leaves out those
// that could not be opened.
func (s *Server) dataDirs() []*logdir.Dir {
	var out []*logdir.Dir
	for _, d := range s.dirs.Dirs {
		if slices.ContainsFunc(s.cfg.DataDirs, func(p string) bool { return filepath.Clean(p) == filepath.Clean(d.Path) }) {
			out = append(out, d)
		}
	}
	return out
}

// dataDirFailed is called when a data directory fails while the node runs. The node ends if
// it has lost its metadata, or its last directory for partitions. The controller would
// otherwise go on giving it new partitions.
func (s *Server) dataDirFailed(d *logdir.Dir, reason error) {
	s.log.Error("a data directory went offline: its partitions answer KAFKA_STORAGE_ERROR; mend what the error names, or replace the disk if it is broken, and restart", "path", d.Path, "error", reason)
	switch {
	case d == s.metadataDir():
		s.die(fmt.Errorf("the metadata directory %s failed: %w", d.Path, reason))
	case !slices.ContainsFunc(s.dataDirs(), func(d *logdir.Dir) bool { return !d.IsOffline() }):
		s.die(fmt.Errorf("no data directory is left, the last one was %s: %w", d.Path, reason))
	}
}

// topicConfig returns the configuration of a topic on this node.
func (s *Server) topicConfig(im *image.Image, topic string) config.TopicConfig {
	return config.ToTopicConfig(im.Configs.Topic(s.cfg.Node, topic))
}

// followMetadata starts the quorum and the publishers, which pass each new metadata
// image to a part of the node. register adds those of the groups and the replicas.
func (s *Server) followMetadata(context.Context) error {
	s.snapshots = loader.NewSnapshotGenerator(loader.GeneratorOptions{
		Log: s.node, Config: s.cfg.Snapshots, Logger: s.log,
	})
	publishers := []loader.Publisher{publisher{"features", s.checkFeatures}}
	listeners := []quorum.Listener{s.loader}
	if s.cfg.IsBroker {
		publishers = append(publishers, s.brokerPublishers()...)
	}
	if s.cfg.IsController {
		s.shell.Start()
		publishers = append(publishers, publisher{"failover", s.failover.meetBrokers})
		listeners = append(listeners, s.shell, onLeadership(s.failover.newLeader))
	}
	s.loader.Start(append(publishers, s.snapshots)...)
	s.node.Start(append(listeners, onLeadership(s.followController))...)
	return nil
}

func (s *Server) brokerPublishers() []loader.Publisher {
	s.quotas = handlers.NewQuotas(s.cfg.Quotas, monotonicMs())
	return []loader.Publisher{
		publisher{"keys", s.followKeys},
		publisher{"settings", s.followSettings},
		publisher{"unused settings", s.warnOfUnusedSettings()},
		publisher{"quotas", s.quotas.OnMetadata},
		publisher{"metrics", func(d *image.Delta, _ *image.Image) {
			for t := range d.DeletedTopics() {
				s.metrics.Topics().Forget(t.Name)
			}
			for t := range d.ChangedTopics() { // second, because a deleted topic may have been created again
				s.metrics.Topics().Exists(t.After.Name)
			}
		}},
	}
}

// publisher makes a loader.Publisher from a function.
type publisher struct {
	name string
	run  func(*image.Delta, *image.Image)
}

func (p publisher) Name() string                                                  { return p.name }
func (p publisher) OnMetadata(d *image.Delta, im *image.Image, _ loader.Manifest) { p.run(d, im) }

func (s *Server) serveController(context.Context) error {
	s.controllerAPIs.Handler = handlers.NewController(s.controllerDeps())
	s.controller.Serve()
	s.registerController()
	return nil
}

// newBroker prepares the broker's side of its connection to the controller. The broker
// registers later, in register.
func (s *Server) newBroker() {
	var dirs []types.UUID
	for _, d := range s.dataDirs() {
		dirs = append(dirs, d.ID)
	}
	s.broker = lifecycle.NewBroker(lifecycle.BrokerOptions{
		Channel: s.heartbeats, ClusterID: s.dirs.ClusterID, NodeID: s.cfg.NodeID, IncarnationID: s.incarnation,
		Endpoints: s.brokerEndpoints(), Rack: s.cfg.Rack, LogDirs: dirs, Features: supportedFeatures(),
		PreviousBrokerEpoch: s.dirs.PreviousBrokerEpoch(s.dataDirs()), Config: s.cfg.Lifecycle,
		LostRecords:    func() bool { return s.logs.LostRecords() }, // the logs are opened later
		MetadataOffset: func() int64 { return s.loader.Image().Offset }, AwaitMetadata: s.loader.AwaitOffset, Logger: s.log,
		Registration: s.registeredIncarnation,
		OnReplaced: func() {
			s.die(fmt.Errorf("another process has registered as broker %d while this one gave no sign of life; "+
				"start this node again only when the other is gone for good, or give it another node.id", s.cfg.NodeID))
		},
	})
	s.producers = lifecycle.NewProducerIDs(s.channel, s.cfg.NodeID, s.broker.Epoch)
}

// registeredIncarnation returns the process that the metadata has for this broker's id, if any.
func (s *Server) registeredIncarnation() (types.UUID, bool) {
	if b, ok := s.loader.Image().Cluster.Broker(s.cfg.NodeID); ok {
		return b.IncarnationID, true
	}
	return types.UUID{}, false
}

func supportedFeatures() (out []lifecycle.FeatureRange) {
	for name, r := range controller.SupportedFeatures() {
		out = append(out, lifecycle.FeatureRange{Name: name, Min: r.Min, Max: r.Max})
	}
	return out
}

// register registers this broker with the controller, starts the replicas and the groups,
// and waits until the broker is unfenced.
//
// The replicas get their first image only when it contains the registration. Such an image
// also contains everything that happened while the broker was down, and a registration ends
// the leader epochs of the broker's last incarnation. With an older image, the broker would
// lead in such an epoch again. After a power cut, its followers may have records of that
// epoch that it has lost. If it wrote others at their offsets, nobody would ever notice that
// the replicas differ. It could also not tell which logs belong to deleted topics, and
// which offsets of groups to keep.
func (s *Server) register(ctx context.Context) error {
	s.broker.Start()
	if err := s.awaitOrDie(ctx, "registration with the controller", s.broker.Registered()); err != nil {
		return err
	}
	s.logs.ForgetLostRecords()
	registered := func(br *image.Broker) bool { return br.IncarnationID == s.incarnation }
	if err := s.awaitOrDie(ctx, "reading the registration", s.seeingItself(ctx, registered)); err != nil {
		return err
	}
	for _, p := range []loader.Publisher{
		// Groups come before replicas. When an image makes this broker the leader of a
		// group's shard, the replicas start loading the shard. Loading deletes the
		// offsets of topics that do not exist, so the groups must already have the
		// image, with its newest topics.
		publisher{"groups", s.groups.OnMetadata},
		publisher{"replicas", s.replicas.ApplyDelta},
	} {
		if err := s.loader.AddPublisher(ctx, p); err != nil {
			return err
		}
	}
	s.replicas.SetStraysAside()
	s.logs.StartRetention()
	s.reportDisks(s.background)
	s.broker.ReadyToUnfence()
	return s.awaitOrDie(ctx, "unfencing by the controller", s.broker.Unfenced())
}

// registerController registers this node's controller in the background. Nothing waits
// for it, and it retries until the process stops.
func (s *Server) registerController() {
	go func() {
		_ = lifecycle.RegisterController(s.background, lifecycle.ControllerOptions{
			Channel: s.channel, NodeID: s.cfg.NodeID, IncarnationID: s.incarnation, Endpoints: s.controllerEndpoints(), Features: supportedFeatures(), Logger: s.log,
		})
	}()
}

func (s *Server) serveClients(ctx context.Context) error {
	// Wait until our own image shows the broker as unfenced. Otherwise the first
	// clients would get metadata without this broker.
	if err := s.awaitOrDie(ctx, "the first metadata", s.seeingItself(ctx, func(br *image.Broker) bool { return !br.Fenced })); err != nil {
		return err
	}
	s.brokerAPIs.Handler = handlers.NewBroker(s.brokerDeps())
	s.clients.Serve()
	return nil
}

// seeingItself returns a channel that is closed when this node's own image shows its broker
// in a state for which ready returns true.
func (s *Server) seeingItself(ctx context.Context, ready func(*image.Broker) bool) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		err := s.loader.AwaitImage(ctx, func(im *image.Image) bool {
			br, ok := im.Cluster.Broker(s.cfg.NodeID)
			return ok && ready(br)
		})
		if err == nil {
			close(done)
		}
	}()
	return done
}

func (s *Server) brokerDeps() handlers.BrokerDeps {
	return handlers.BrokerDeps{
		NodeID: s.cfg.NodeID, ClusterID: s.dirs.ClusterID, Config: s.cfg,
		Image:        func() *image.Image { return s.loader.Image() },
		Replicas:     s.replicas,
		Sessions:     fetchsession.NewCache(fetchsession.Options{MaxSessions: s.cfg.Requests.FetchSessionCacheSlots, Random: rand2.Uint32}),
		Controller:   s.channel,
		ProducerIDs:  s.producers,
		Groups:       s.groups,
		Transactions: s.transactions,
		Quotas:       s.quotas,
		NowMs:        func() int64 { return time.Now().UnixMilli() },
		AwaitImage:   s.loader.AwaitImage,
		KRaftVersion: s.kraftVersion,
		Topics:       s.metrics.Topics(),
		Logger:       s.log,
	}
}

func (s *Server) controllerDeps() handlers.ControllerDeps {
	return handlers.ControllerDeps{
		NodeID: s.cfg.NodeID, ClusterID: s.dirs.ClusterID, Config: s.cfg,
		Image: func() *image.Image { return s.loader.Image() },
		Shell: s.shell, Quorum: s.node, Heard: s.failover.heard, KRaftVersion: s.kraftVersion, Logger: s.log,
	}
}

// kraftVersion returns 1 if the voters have directory ids (KIP-853), and 0 otherwise.
func (s *Server) kraftVersion() int16 {
	for _, v := range s.node.Status().Voters {
		if !v.DirectoryID.IsZero() {
			return 1
		}
	}
	return 0
}
