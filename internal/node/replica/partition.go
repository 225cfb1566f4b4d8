package replica

import (
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/repair"
	"github.com/tidemark-io/tidemark/internal/node/replica/transit"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/remote"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Partition is one replica on this broker: the core, which decides, and the log, which
// stores.
//
// Take locks in this order:
//
//  1. Manager.applyMu lets one metadata change run at a time.
//  2. leadership protects the leader epoch. An append, truncation or read holds it shared,
//     from the check of the epoch until it is done with the log. A change of role, epoch or data
//     directory holds it exclusively and so waits for them. Without it, an append could pass
//     its check in epoch 5, and write its batch after this broker had begun epoch 6, or after
//     it had become a follower and truncated.
//  3. mu guards core and cfg, and every update of view. It is held for work in memory
//     only, never for disk I/O: after each fsync, the scheduler takes it for every log
//     of the data directory. One slow write under mu would delay all acknowledgements of
//     that directory.
//  4. The mutex inside the log. SetHighWatermark takes it while mu is held.
//
// resign ends the leadership but takes only mu. When a disk fails, an append may hang
// on it and hold the leadership lock all that time. Waiting for that append would keep the
// partition from answering KAFKA_STORAGE_ERROR.
//
// view is an immutable copy of the core's state. Waiting operations read it without any
// lock. Code that combines it with offsets of the log, also without a lock, must check
// afterwards that the view is still the same (see acked).
type Partition struct {
	tp types.TopicIDPartition
	m  *Manager

	// leadership is shared by appends and reads, and exclusive for a change of role or
	// leader epoch.
	leadership sync.RWMutex

	// noLog says why the log could not be created at the last try. It means nothing once the view has a log.
	noLog atomic.Pointer[string]
	// hasOldTieredPart is set while the log cannot forget a tiered part that was turned off. Manager.applyMu guards it.
	hasOldTieredPart bool

	// Only changes of metadata use these two.
	// awaitsDir is set if this is the only replica, and its log may be in a directory that is not here (absent.go).
	awaitsDir bool
	fsynced   bool // partition.State.Fsynced (see logConfig)

	mu       sync.Mutex // guards the fields down to outflows
	core     *partition.Core
	cfg      *config.TopicConfig             // shared by the partitions of a topic
	named    struct{ leader, follower bool } // by the topic's lists of throttled replicas
	outflows map[int32]*outflow              // by follower

	view atomic.Pointer[view]
	// replacedBy is a state of the partition that ends the replica's role, and that it may not have taken yet (replaced.go).
	replacedBy atomic.Pointer[image.Partition]
	// isDeferred is set while it has missed changes of the metadata (stuck_dirs.go). A step that was left behind may be running
	// without Manager.applyMu then. unfinished is set until a new log may get records.
	isDeferred, unfinished atomic.Bool
	// mirror is nil unless the topic is a mirror. It changes only while leadership is held exclusively.
	mirror atomic.Pointer[mirroring.Settings]
	// tiered is nil unless the topic is tiered. Changing it takes Manager.applyMu.
	tiered atomic.Pointer[remote.Partition]
	// listener is the coordinator of this partition, which follows the high watermark.
	listener atomic.Pointer[HighWatermarkListener]
	// tailReaders counts waiting fetches that read up to the log end (followers and
	// debugging consumers). Only they need to be woken by an append alone.
	tailReaders                  atomic.Int32
	queued                       atomic.Bool // true while in the waker's queue
	ticking, unreported, unsaved atomic.Bool // true while on the worklist of that name
	awaitingLease, unstable      atomic.Bool // the same
	admitsWaiter                 atomic.Bool // see awaitRoom
	awaitingLoad                 atomic.Bool // true while wakeReadersSoon has a timer

	acksOneEnd atomic.Int64 // the offset after the newest append with acks=1 (see retire)
	refused    atomic.Bool  // the last fetch from its present leader has failed

	needsFetch atomic.Bool // a stream could not continue its log, and no Fetch has since

	viaBucket atomic.Bool             // the topic has replication.path=bucket
	packRun   atomic.Pointer[packRun] // nil unless it has packed its last append as leader

	leaderCompacts atomic.Bool // as the last answer of a leader said (see MayCompact)

	// fed has the feeds of the followers. Replacing it takes feedsMu, the last lock that is taken.
	fed     atomic.Pointer[[]*fed]
	feedsMu sync.Mutex

	readers readers
	repeats repeats
	proof   atomic.Pointer[repair.Proof] // see admitRecopy
	fetcher atomic.Pointer[fetcher]      // nil unless it follows a leader
	// following is held while a fetcher changes the log. It is taken before leadership.
	following sync.Mutex
	move      atomic.Pointer[dirMove] // nil unless it is on its way to another data directory
	consumed  atomic.Bool             // see noteConsumer
	// followerConsumed is set once a follower has shown that it has consumers.
	followerConsumed atomic.Bool
	served           sentLog
	traffic          partitionTraffic

	// announceMu is held while a LeadershipListener is called. It guards announced, the
	// leader epoch that the listener knows of, or -1.
	announceMu sync.Mutex
	announced  int32
}

// view is what appends, reads and waiting operations need of a partition. It never changes.
// A new one is published whenever the core's decisions change or the log is replaced.
type view struct {
	partition.View
	p       *Partition
	log     *log.Log // nil if it could not be created yet
	deleted bool
}

func newPartition(m *Manager, tp types.TopicIDPartition, cfg *config.TopicConfig, highWatermark int64) *Partition {
	p := &Partition{tp: tp, m: m, announced: -1}
	p.setConfig(cfg)
	p.mirror.Store(mirrorOf(cfg))
	p.core = partition.New(p.coreConfig(cfg), highWatermark)
	p.view.Store(&view{View: p.core.View(), p: p})
	return p
}

// setConfig replaces the topic's settings. The caller holds p.mu.
func (p *Partition) setConfig(cfg *config.TopicConfig) {
	p.cfg = cfg
	p.viaBucket.Store(cfg.ViaBucket)
	p.named.leader = cfg.LeaderThrottled.Has(p.tp.Partition, p.m.opts.NodeID)
	p.named.follower = cfg.FollowerThrottled.Has(p.tp.Partition, p.m.opts.NodeID)
}

func (p *Partition) coreConfig(cfg *config.TopicConfig) partition.Config {
	var transitMs int64
	if cfg.ViaBucket {
		transitMs = transit.MaxDelay.Milliseconds()
	}
	return partition.Config{
		NodeID: p.m.opts.NodeID, LagTimeMaxMs: p.m.opts.Config.LagTimeMaxMs, MinISR: cfg.MinInsyncReplicas,
		Strict: cfg.Durability == config.Strict, StallTimeMaxMs: p.m.opts.Config.StallTimeMaxMs, Brokers: p.m.broker,
		Paces: &p.m.paces, Peers: &p.m.peers, TransitMs: transitMs,
	}
}

// logConfig returns the settings for the log. Durability may differ between brokers, for example
// while it is changed in one file after the other. Once a leader has promised that the partition is
// fsynced, every acknowledgement waits for this replica's fsync, whatever this broker's setting is.
// The log does not become strict for that. It would hold appends in memory, and acks=1 does not wait for them.
func (p *Partition) logConfig(cfg config.TopicConfig) config.TopicConfig {
	if p.fsynced && cfg.Durability != config.Strict {
		cfg.FlushMessages = 1
	}
	return cfg
}

func logEnds(l *log.Log) partition.LogEnds {
	ends := partition.LogEnds{Start: l.LogStartOffset(), Local: l.LocalStartOffset(), End: l.LogEndOffset(), Durable: l.DurableEndOffset()}
	_, ends.HasGap = l.FirstMissing()
	ends.HasOnlyGap = ends.HasGap && l.SizeBytes() == 0
	return ends
}

// publish makes the state of the core visible, if it has changed. The caller holds p.mu.
func (p *Partition) publish() (changed bool) {
	old := p.view.Load()
	now := p.core.View()
	if now == old.View {
		return false
	}
	p.view.Store(&view{View: now, p: p, log: old.log, deleted: old.deleted})
	return true
}

// keepTombstones tells the log whether a replica is out of sync, by the metadata or by what this leader knows.
func (p *Partition) keepTombstones(l *log.Log, byMetadata bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.KeepTombstones(byMetadata || p.core.LeadsWithoutAReplica())
}

// settle applies a new high watermark to the log and reports whether there was one. The
// caller holds p.mu. A proposal in fx is left for the caller to send after it has
// released p.mu.
func (p *Partition) settle(l *log.Log, fx partition.Effects) bool {
	if !fx.Advanced || l == nil {
		return false
	}
	if p.core.LeadsWithoutAReplica() {
		l.KeepTombstones(true) // before the cleaner can reach records which that replica lacks
	}
	hw := l.SetHighWatermark(fx.HighWatermark)
	p.m.checkpoints.unsaved.add(p)
	// A follower's high watermark may cover other records than the coordinator wrote there.
	if lis := p.listener.Load(); lis != nil && p.view.Load().Role == partition.RoleLeader {
		(*lis).OnHighWatermark(p.tp.TopicPartition(), hw)
	}
	return true
}

// step gives one input to the core and carries out its effects. It only wakes the waker,
// which completes waiting operations on other goroutines.
func (p *Partition) step(input func(c *partition.Core, nowMs int64) partition.Effects) {
	p.stepQuietly(input)
	p.stirred()
}

// stirred has the periodic work of the partition's role look at it again.
func (p *Partition) stirred() {
	if p.view.Load().Role == partition.RoleLeader {
		p.m.ticking.add(p)
		p.m.unstable.add(p)
	}
	p.touchFetcher()
}

func (p *Partition) touchFetcher() {
	if f := p.fetcher.Load(); f != nil {
		f.touch(p)
	}
}

// stepQuietly is step for the periodic work itself.
func (p *Partition) stepQuietly(input func(c *partition.Core, nowMs int64) partition.Effects) {
	now := p.m.opts.SteadyMs()
	p.mu.Lock()
	fx := input(p.core, now)
	advanced := p.settle(p.view.Load().log, fx)
	changed := p.publish()
	p.mu.Unlock()
	if advanced || changed {
		p.m.waker.wake(p)
	}
	if fx.Alter != nil {
		p.m.propose(p, *fx.Alter, fx.Retry)
	}
}

// appended tells the core about the new log end after an append as leader.
func (p *Partition) appended(l *log.Log, sizeBytes int, marker bool) {
	p.m.packer.appended(p, sizeBytes, marker)
	end := l.LogEndOffset()
	p.step(func(c *partition.Core, now int64) partition.Effects {
		if marker {
			c.MarkerAppended(end)
		}
		p.vouchForFeeds(c)
		return c.LocalAppended(now, end)
	})
	if p.tailReaders.Load() > 0 || len(p.feeds()) > 0 {
		p.m.waker.wake(p)
	}
}

// durable tells the core how far the log is fsynced. It reads the offset with p.mu held.
// An offset read before a truncation would make the core treat later records at the same
// offsets as durable.
func (p *Partition) durable() {
	p.step(func(c *partition.Core, now int64) partition.Effects {
		l := p.view.Load().log
		if l == nil {
			return partition.Effects{}
		}
		return c.LocalDurable(now, l.DurableEndOffset())
	})
	p.m.waker.wake(p) // a marker waits for the fsync, which need not move the high watermark
	if f := p.fetcher.Load(); f != nil {
		signal(f.synced)
	}
}

// check returns the error for a replica that cannot serve at all. It asks the data
// directory itself. A copy of that state in the view could be overwritten by a change of
// metadata that began before the directory failed.
func (v *view) check() kerrors.Code {
	switch {
	case v.deleted:
		return kerrors.UnknownTopicOrPartition
	case v.log == nil || v.log.Dir().IsOffline():
		return kerrors.KafkaStorageError
	}
	return kerrors.None
}

// leading returns the error for a request that only the leader serves. epoch is the
// leader epoch that the client knows, or -1 if it should not be checked.
func (v *view) leading(epoch int32) kerrors.Code { return v.readable(epoch, true) }

// readable returns the error for a read, which a follower may serve as well unless
// leaderOnly is set.
func (v *view) readable(epoch int32, leaderOnly bool) kerrors.Code {
	if c := v.check(); c != kerrors.None {
		return c
	}
	if v.isWithdrawn() {
		return kerrors.NotLeaderOrFollower
	}
	return v.Serve(epoch, leaderOnly)
}

// hint returns the leader that this broker knows.
func (v *view) hint() *LeaderHint {
	if reg := v.successor(); reg != nil {
		return &LeaderHint{LeaderID: reg.Leader, LeaderEpoch: reg.LeaderEpoch}
	}
	return &LeaderHint{LeaderID: v.Leader, LeaderEpoch: v.LeaderEpoch}
}
