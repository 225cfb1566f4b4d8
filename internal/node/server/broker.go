package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	rand2 "math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/extension/history/store"
	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/backup"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/groupservice"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txnservice"
	"github.com/tidemark-io/tidemark/internal/node/handlers"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/lifecycle"
	"github.com/tidemark-io/tidemark/internal/node/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/node/metadata/majority"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/replica/fetchsession"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirrorfetch"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/remote"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// brokerRole is the part of a node that stores partitions and serves clients.
type brokerRole struct {
	*base
	controller *controllerRole // of the same process, or nil

	// The connections to the controller, beside base.channel. See controllerChannel.
	heartbeats, isrChannel *peer.Channel

	lifecycle    *lifecycle.Broker
	agreement    *lifecycle.Agreement
	kept         []majority.Kept // see keepRetention
	producers    *lifecycle.ProducerIDs
	logs         *log.Manager
	replicas     *replica.Manager
	mirrors      *mirrorfetch.Service
	store        objstore.Store
	remote       *remote.Service
	remover      *remote.Remover // nil without remote.log.storage.url
	backups      *backup.Service
	brokers      *peer.Peers
	groups       *groupservice.Service
	transactions *txnservice.Service
	shares       shares
	schemas      schemas
	series       handlers.Series
	groupLosses  *store.Losses

	clientMetrics *handlers.ClientMetrics // nil without client.telemetry.enable

	inForce config.ServerConfig // with changes at run time; used only by followSettings
	clean   []*logdir.Dir       // the directories whose logs were all closed without an error
	// logsUntouched is set if the start has ended before it opened the log of a partition.
	logsUntouched bool
	// hasServed is set when the client listeners begin to accept connections.
	hasServed atomic.Bool
	// health is the newest report; see reportHealth.
	health atomic.Pointer[replicahealth.Report]
	// fencedAt is an offset at which another broker's metadata has this one fenced, or 0 (stale_metadata.go).
	fencedAt atomic.Int64
	// restoreHold is the setting restore.hold.
	restoreHold atomic.Bool
	// copyTurn is nil unless replicas of a disk that is gone wait to be copied.
	copyTurn atomic.Pointer[copyTurn]
}

// openLogs opens the partitions' logs and recovers them after a crash.
func (b *brokerRole) openLogs(context.Context) error {
	b.openLifecycle() // first, because a data directory may fail during recovery
	b.publishHealth(replicahealth.Report{}, b.node.Starved())
	packs := b.newTransit() // before the lease guards the store
	b.openRemote()
	b.replicas = replica.New(replica.Options{
		NodeID: b.cfg.NodeID, Dirs: b.dataDirs(), FailedDirs: slices.Sorted(maps.Keys(b.dirs.Failed)), TopicConfig: b.topicConfig,
		Config: b.cfg.Replica, Moves: b.cfg.Moves, Remote: b.remote, Transit: packs, Logger: b.log, OnPanic: b.contained("purgatory"),
		Controller: replica.NewISRSender(b.cfg.NodeID, b.lifecycle.Epoch, b.isrChannel.Send),
		Listener:   b.cfg.InterBrokerListener, BrokerEpoch: b.lifecycle.Epoch, Lease: b.lifecycle.Lease,
		SpareBytes:  b.fs.SpareBytes,
		Stuck:       b.isStuck,
		OnLetGo:     b.closeBlockedSoon,
		Health:      func() replicahealth.Report { return *b.health.Load() },
		Dial:        b.toBrokers.Dial,
		AbsentDirs:  b.dirs.AbsentPaths(),
		LeftOutDirs: b.opts.past.leftOut,
		MayBeHidden: !b.cfg.Alone,
		PlaceCopy:   b.placeCopy,
		OnDirFailed: func(id types.UUID, _ error) { b.lifecycle.DirOffline(id) },
	})
	// Files that nobody uses get a quarter of the descriptors. The rest is for connections, and for files in use.
	descriptors := int(min(network.DescriptorLimit(), 1<<20))
	var err error
	b.logs, err = log.OpenManager(log.ManagerOptions{
		FS: b.fs, Dirs: b.dataDirs(), Config: b.cfg.Log, Cleaner: b.cfg.Cleaner, Defaults: b.cfg.TopicDefaults, SyncObserver: b.metrics.Storage(),
		OnDurable: b.replicas.OnDurable, OnGap: b.replicas.OnGap, OnDirOffline: b.replicas.OnDirOffline, Logger: b.log,
		ProducerExpirationCheckMs: b.cfg.ProducerExpirationCheckMs, Admit: b.fs.Admit, Stuck: b.isStuck, SpareBytes: b.fs.SpareBytes,
		Alone: b.cfg.Alone, OnlyCopy: b.hasOnlyCopy, HasPeerCopy: b.hasPeerCopy,

		Budgets: b.logBudgets(),

		MaxOpenFiles: descriptors / 4, MaxJournaledLogs: max(1, descriptors/16/max(1, len(b.dataDirs()))),

		DecidesRetention: b.replicas.DecidesRetention, MayCompact: b.replicas.MayCompact,
		MayDelete: b.mayDelete, TrustedMs: b.agreement.TrustedMs, MayExpireProducers: b.agreement.MayExpireBy(majority.ProducerExpiration),
	})
	if err != nil {
		b.logsUntouched = errors.Is(err, log.ErrContradictsRecord)
		return err
	}
	b.memory.SetHolders(memory.Producers, b.logs.ProducersByTopic)
	b.onStop(stopLogs, func() (err error) {
		b.clean, err = b.logs.Close(true)
		return err
	})
	b.keepFree(b.cfg.Disks)
	b.watchLoad()
	b.lifecycle.Cordon(b.logs.Cordoned())
	b.replicas.Start(b.logs)
	b.onStop(stopServices, infallible(b.replicas.Close))
	b.onStop(stopServices, infallible(b.remote.Close))
	b.openMirrors()
	b.openBackups()
	b.collect(func(m *telemetry.Registry) {
		for kind, waiting := range b.replicas.Waiting() {
			m.CollectPurgatory(kind, waiting)
		}
		m.CollectRecovery(b.logs.SetAsideBatches)
		m.CollectScrub(b.replicas.Scrubbed)
		m.CollectISRChanges(b.replicas.ISRChanges)
		m.CollectRefusedWrites(b.replicas.RefusedWrites)
		m.CollectMoves(b.replicas.MovedBytes)
		m.CollectDataDirectories(b.offlineDirectories)
		m.CollectDifferences(func() int { return len(b.holds()) })
		m.CollectCleaner(b.cleanerSample)
		m.CollectPartitions(b.partitionSamples)
	})
	return nil
}

// openCoordinators prepares the coordinators. They load a shard when this broker comes to lead it.
func (b *brokerRole) openCoordinators(context.Context) error {
	b.openGroups()
	b.openTransactions()
	b.openShares()
	b.openSchemas()
	b.replicas.SetLeadership(b.groups, b.transactions.Leadership(), b.shares.state.Leadership())
	return nil
}

// topicConfig returns the configuration of a topic on this node.
func (b *brokerRole) topicConfig(im *image.Image, topic string) config.TopicConfig {
	return config.ToTopicConfig(im.Configs.Topic(b.cfg.Node, topic))
}

// publishers returns what follows the metadata from the start. register adds the groups and the replicas.
func (b *brokerRole) publishers() []loader.Publisher {
	return []loader.Publisher{
		publisher{"keys", b.followKeys},
		publisher{"settings", b.followSettings},
		b.openClientMetrics(),
		publisher{"deleted tiered topics", b.markDeletedFolders},
		publisher{"unused settings", b.warnOfUnusedSettings()},
		publisher{"metrics", func(d *image.Delta, _ *image.Image) {
			for t := range d.DeletedTopics() {
				b.metrics.Topics().Forget(t.Name)
			}
			for t := range d.ChangedTopics() { // second, because a deleted topic may have been created again
				b.metrics.Topics().Exists(t.After.Name)
			}
		}},
	}
}

// openLifecycle prepares the broker's side of its connection to the controller. The broker
// registers later, in register.
func (b *brokerRole) openLifecycle() {
	b.heartbeats, b.isrChannel = b.controllerChannel(1), b.controllerChannel(0)
	var dirs []types.UUID
	for _, d := range b.dataDirs() {
		dirs = append(dirs, d.ID)
	}
	b.agreement = lifecycle.NewAgreement(b.cfg.StaticSettings(), majority.Jump(b.dirs.Retention().Jump), b.log)
	b.lifecycle = lifecycle.NewBroker(lifecycle.BrokerOptions{
		Channel: b.heartbeats, ClusterID: b.dirs.ClusterID, NodeID: b.cfg.NodeID, IncarnationID: b.incarnation,
		Endpoints: b.brokerEndpoints(), Rack: b.cfg.Rack, LogDirs: dirs, Features: b.supportedFeatures(),
		PreviousBrokerEpoch: b.dirs.PreviousBrokerEpoch(b.dataDirs()), Config: b.cfg.Lifecycle, Static: b.cfg.Static,
		Alone:         func() bool { return b.cfg.Alone && b.loader.Image().Cluster.Len() < 2 },
		RecordedEpoch: b.dirs.RecordedBrokerEpoch, OnRegistered: b.recordRegistration,
		LostRecords: b.lostRecords, Memory: b.memory, LagTimeMaxMs: b.cfg.Replica.LagTimeMaxMs,
		MetadataOffset: func() int64 { return b.loader.Image().Offset }, AwaitMetadata: b.loader.AwaitOffset, Logger: b.log,
		Registration: b.registeredIncarnation, Agreement: b.agreement,
		OnLeaseRenewed: func() { b.replicas.LeaseRenewed() }, // the replicas are opened later
		OnReplaced: func() {
			b.die(fmt.Errorf("another process has registered as broker %d while this one gave no sign of life; "+
				"start this node again only when the other is gone for good, or give it another node.id", b.cfg.NodeID))
		},
		LostDirectories: func() []types.UUID { return b.logs.LostRecords().Directories },
	})
	b.producers = lifecycle.NewProducerIDs(b.channel, b.cfg.NodeID, b.lifecycle.Epoch)
}

// followController hurries the next heartbeat to a new controller.
func (b *brokerRole) followController(l quorum.Leadership) {
	if (l.IsSelf || l.Address != "") && b.lifecycle.Epoch() >= 0 {
		b.lifecycle.ControllerMoved()
	}
}

// registeredIncarnation returns the process that the metadata has for this broker's id, if any.
func (b *brokerRole) registeredIncarnation() (types.UUID, bool) {
	if b, ok := b.loader.Image().Cluster.Broker(b.cfg.NodeID); ok {
		return b.IncarnationID, true
	}
	return types.UUID{}, false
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
func (b *brokerRole) register(ctx context.Context) error {
	b.lifecycle.Start()
	b.onStop(stopServices, infallible(b.lifecycle.Close))
	if err := b.awaitOrDie(ctx, "registration with the controller", b.lifecycle.Registered()); err != nil {
		return err
	}
	b.logs.ForgetLostRecords()
	b.logs.RecordStart()
	b.saveRecord(b.dirs.Dirs...) // so that each directory knows a generation of this run for the others
	registered := func(br *image.Broker) bool { return br.IncarnationID == b.incarnation }
	if err := b.awaitOrDie(ctx, "reading the registration", b.seeingItself(ctx, registered)); err != nil {
		return err
	}
	holdsCopies := b.holdCopies()
	for _, p := range []loader.Publisher{
		// Groups come before replicas. When an image makes this broker the leader of a
		// group's shard, the replicas start loading the shard. Loading deletes the
		// offsets of topics that do not exist, so the groups must already have the
		// image, with its newest topics.
		publisher{"groups", b.groups.OnMetadata},
		publisher{"replicas", b.replicas.ApplyDelta},
	} {
		if err := b.loader.AddPublisher(ctx, &ownHistory{Publisher: p, nodeID: b.cfg.NodeID, die: b.die}); err != nil {
			return err
		}
	}
	b.replicas.SetStraysAside()
	b.logs.ForgetMissingLogs()
	b.recordLeftOutDirs()
	if holdsCopies {
		b.whileServing(b.copyOneAtATime)
	} else {
		b.forgetAbsentDirs()
	}
	b.replicas.ResumeMoves()
	b.logs.StartRetention()
	b.whileServing(b.freeSpace)
	b.whileServing(b.freeSpaceOfFollowers)
	b.reportDisks(b.background)
	go b.watchMetadata(b.background)
	b.lifecycle.ReadyToUnfence()
	return b.awaitOrDie(ctx, "unfencing by the controller", b.lifecycle.Unfenced())
}

func (b *brokerRole) serveClients(ctx context.Context) error {
	// Wait until our own image shows the broker as unfenced. Otherwise the first
	// clients would get metadata without this broker.
	if err := b.awaitOrDie(ctx, "the first metadata", b.seeingItself(ctx, func(br *image.Broker) bool { return !br.Fenced })); err != nil {
		return err
	}
	b.keepSeries()
	b.shares.creator.Store(handlers.NewBroker(b.deps()))
	b.brokerAPIs.Handler = b.shares.creator.Load()
	if b.schemas.serve != nil {
		b.schemas.serve()
	}
	b.hasServed.Store(true)
	b.clients.Serve()
	b.onStop(stopServing, infallible(b.stopServing))
	b.backups.Start()
	return nil
}

// stopServing answers what the broker has accepted, and sends its clients elsewhere.
func (b *brokerRole) stopServing() {
	ctx, cancel := context.WithTimeout(context.Background(), finishProducesTimeout)
	b.replicas.FinishProduces(ctx)
	cancel()
	if b.cfg.Lifecycle.ControlledShutdown {
		b.moveLeaderships()
	}
	ctx, cancel = context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	if err := b.clients.Drain(ctx); err != nil {
		b.log.Warn("some connections were closed forcibly", "error", err)
	}
}

// moveLeaderships asks the controller for a controlled shutdown and waits until it
// allows the broker to stop.
func (b *brokerRole) moveLeaderships() {
	grace := b.shares.creator.Load().ShutdownGrace()
	ctx, cancel := context.WithTimeout(context.Background(), controlledShutdownTimeout+grace)
	defer cancel()
	if err := b.lifecycle.Shutdown(ctx, grace); err != nil {
		b.log.Warn("controlled shutdown timed out; stopping anyway", "error", err)
	}
}

// seeingItself returns a channel that is closed when this node's own image shows its broker
// in a state for which ready returns true.
func (b *brokerRole) seeingItself(ctx context.Context, ready func(*image.Broker) bool) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		err := b.loader.AwaitImage(ctx, func(im *image.Image) bool {
			br, ok := im.Cluster.Broker(b.cfg.NodeID)
			return ok && ready(br)
		})
		if err == nil {
			close(done)
		}
	}()
	return done
}

func (b *brokerRole) deps() handlers.BrokerDeps {
	return handlers.BrokerDeps{
		NodeID: b.cfg.NodeID, ClusterID: b.dirs.ClusterID, Config: b.cfg,
		Endpoints:     b.brokerEndpoints(),
		Image:         b.routing,
		Deposed:       b.isDeposed,
		Replicas:      b.replicas,
		Differences:   b.holds,
		Memory:        b.memory,
		CheckKeys:     b.checkKeys,
		Mirrors:       b.mirrors,
		Sessions:      fetchsession.NewCache(fetchsession.Options{MaxSessions: b.cfg.Requests.FetchSessionCacheSlots, Random: rand2.Uint32}),
		Controller:    b.channel,
		ProducerIDs:   b.producers,
		Groups:        b.groups,
		Transactions:  b.transactions,
		StreamsGroups: b.groups,
		ShareGroups:   b.groups,
		ShareState:    b.shares.state,
		Queues:        b.shares.queues,
		Schemas:       b.schemas.service,
		Backups:       b.backups,
		Series:        b.series,
		GroupLosses:   b.groupLosses,
		Quotas:        b.quotas,
		Authorizer:    b.authorizer,
		Voters:        voters{b.base},
		Exposure:      b.exposure,
		History:       b.history,
		NowMs:         func() int64 { return time.Now().UnixMilli() },
		AwaitImage:    b.loader.AwaitImage,
		KRaftVersion:  b.kraftVersion,
		StoredLevel:   b.snapshots.StoredLevel,
		Topics:        b.metrics.Topics(),
		Logger:        b.log,
		LogLevel:      b.opts.LogLevel,

		ClientMetrics: b.clientMetrics,
	}
}
