package replica

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/purgatory"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// Manager holds the partitions of one broker. Its methods are safe for concurrent use.
type Manager struct {
	opts Options
	logs *log.Manager
	// intact is set by Start, and never changes.
	intact map[types.PartitionKey]bool

	applyMu sync.Mutex // one metadata change at a time
	table   atomic.Pointer[table]
	image   atomic.Pointer[image.Image]
	cut     atomic.Pointer[Cut] // nil except for a moment of each restore point

	produces    *purgatory.Purgatory[*Partition]
	fetches     *purgatory.Purgatory[*Partition]
	deletes     *purgatory.Purgatory[*Partition]
	watches     *purgatory.Purgatory[*Partition] // see Led.Watch
	feedFetches *purgatory.Purgatory[*Feed]
	feeds       feeds
	waker       *waker
	fetchers    fetchers
	packer      packer
	mirrors     mirrors
	menders     menders
	scrubHints  map[*logdir.Dir]chan suspicion // read-only after Start

	dirMoves   dirMoves
	throttles  throttles
	ticking    worklist // leaders whose followers may lag or stall
	unreported worklist // replicas of which the controller may have to learn something (see Reports)

	awaitingLease worklist // leaders whose appends with acks=1 may wait for the next renewal

	unstable   worklist   // leaders whose last stable offset may be below the log end (see OpenTransactions)
	unstableMu sync.Mutex // a second caller would find the list empty while the first goes through it

	replicated    chan struct{} // see Replicated
	setReplicated func()
	reportDue     chan struct{} // see ReportDue

	paces                     paces
	peers                     peers
	isrShrinks, isrExpansions atomic.Int64

	refusedBeforeAppend, refusedAfterAppend atomic.Int64 // see RefusedWrites

	traffic brokerTraffic

	checkpoints checkpoints
	stop        chan struct{}
	background  sync.WaitGroup
	responding  wait.Workers // fetches that are building their answers
	// refusing is set once, to stop all appends. producing counts the Produce calls that
	// are not answered yet (see FinishProduces).
	refusing  atomic.Bool
	producing atomic.Int64
	// missing counts partitions whose log could not be created, for example on a full
	// disk.
	missing atomic.Int32
	// oldTieredParts is set if a partition may have hasOldTieredPart.
	oldTieredParts atomic.Bool
	// caughtUp is set by SetStraysAside. Until then, the images tell of the time before this start. It is guarded by applyMu.
	caughtUp bool
	deferred map[types.TopicPartition]*deferral // guarded by applyMu
	deposed  atomic.Bool                        // see SetDeposed
}

// New returns a manager without logs. First pass its OnDurable and OnDirOffline methods
// to the log manager's options, then pass the log manager to Start.
func New(opts Options) *Manager {
	m := &Manager{opts: opts.withDefaults(), stop: make(chan struct{}), replicated: make(chan struct{}), reportDue: make(chan struct{}, 1)}
	m.setReplicated = sync.OnceFunc(func() { close(m.replicated) })
	m.table.Store(&table{})
	m.deferred = map[types.TopicPartition]*deferral{}
	m.mirrors.led = map[*Partition]bool{}
	m.mirrors.changed = make(chan struct{}, 1)
	m.fetchers.lanes.Store(int32(fetchersFor(m.opts.Config.Fetchers, runtime.GOMAXPROCS(0))))
	m.packer.bucket = m.opts.Transit
	m.peers.m = m
	m.peers.byID = map[int32]*peerState{}
	m.menders.init()
	m.feeds.byConn = map[uint64]*Feed{}
	m.ticking.flag = func(p *Partition) *atomic.Bool { return &p.ticking }
	m.unreported.flag = func(p *Partition) *atomic.Bool { return &p.unreported }
	m.awaitingLease.flag = func(p *Partition) *atomic.Bool { return &p.awaitingLease }
	m.unstable.flag = func(p *Partition) *atomic.Bool { return &p.unstable }
	m.checkpoints.unsaved.flag = func(p *Partition) *atomic.Bool { return &p.unsaved }
	m.throttles.init(m.opts.Moves)
	m.dirMoves.turns = map[*logdir.Dir]chan struct{}{}
	m.image.Store(image.Empty())
	po := purgatory.Options{MaxOperations: m.opts.MaxParked, OnPanic: m.opts.OnPanic}
	m.produces = purgatory.New[*Partition](po)
	m.fetches = purgatory.New[*Partition](po)
	m.deletes = purgatory.New[*Partition](po)
	m.watches = purgatory.New[*Partition](po)
	m.feedFetches = purgatory.New[*Feed](po)
	m.waker = newWaker(m.opts.Wakers, m.watched, m.complete)
	return m
}

// SetLeadership sets Options.Leadership. It exists because coordinators need the manager
// before they can be created. Call it before Start.
func (m *Manager) SetLeadership(l ...LeadershipListener) { m.opts.Leadership = l }

// Start sets the log manager, reads the high watermark checkpoints and starts the
// background work. Call it once, before ApplyDelta.
func (m *Manager) Start(logs *log.Manager) {
	m.logs, m.intact = logs, intactLogs(logs)
	if class := m.opts.Config.Selector; class != "" && class != rackAwareSelector {
		m.opts.Logger.Warn("replica.selector.class names Java code that Tidemark does not have, so consumers read from leaders", "class", class, "known", rackAwareSelector)
	}
	if !m.dirFailed() {
		logs.SetStrandedAside()
	}
	m.checkpoints.load(m.dirs(), logs, m.opts.Logger)
	m.startScrub()
	m.opts.Transit.Start()
	if len(m.opts.Dirs) > 1 {
		m.background.Go(m.watchStuckDisks)
	}
	m.background.Go(func() {
		m.every(m.opts.Config.HighWatermarkCheckpointIntervalMs, func() {
			m.checkpointChanges()
			m.retryMissing()
			m.retryTiering()
		})
	})
	m.background.Go(func() {
		select {
		case <-m.replicated:
			m.every(min(m.opts.Config.LagTimeMaxMs/2, isrCheckMs), m.shrinkISRs)
		case <-m.stop:
		}
	})
}

// Replicated returns a channel that is closed when this broker first shares a partition with
// another one, or moves one between its directories. Until then, nothing needs to wake up to look after replication.
func (m *Manager) Replicated() <-chan struct{} { return m.replicated }

// Close stops the background work, answers all waiting operations and writes the high
// watermarks once more. It leaves the logs open for their owner to close.
func (m *Manager) Close() {
	close(m.stop)
	m.dirMoves.close()
	m.menders.close()
	m.fetchers.close()
	m.background.Wait()
	m.opts.Transit.Close()
	m.packer.close()
	m.produces.Close()
	m.fetches.Close()
	m.feedFetches.Close()
	m.deletes.Close()
	m.watches.Close()
	m.waker.close() // it may be ending a fetch
	m.responding.Close()
	if m.logs != nil {
		m.CheckpointHighWatermarks()
	}
}

func (m *Manager) every(ms int64, do func()) {
	t := time.NewTicker(time.Duration(ms) * time.Millisecond)
	defer t.Stop()
	for {
		select {
		case <-m.stop:
			return
		case <-t.C:
			do()
		}
	}
}

// watched reports whether any operation may be waiting for p (see purgatory.MayWatch).
func (m *Manager) watched(p *Partition) bool {
	return m.produces.MayWatch(p) || m.fetches.MayWatch(p) || m.deletes.MayWatch(p) || m.watches.MayWatch(p) ||
		slices.ContainsFunc(p.feeds(), func(e *fed) bool { return m.feedFetches.MayWatch(e.feed) })
}

// complete checks all operations that wait for p and answers those that are ready.
func (m *Manager) complete(p *Partition) {
	m.produces.Complete(p)
	m.fetches.Complete(p)
	m.deletes.Complete(p)
	m.watches.Complete(p)
	for _, e := range p.feeds() {
		m.feedFetches.Complete(e.feed)
	}
}

// OnDurable is called by the log manager after an fsync of l. It runs on the scheduler,
// so it does no disk I/O and leaves waiting operations to the waker.
func (m *Manager) OnDurable(l *log.Log) {
	tp := l.TopicPartition()
	p := m.table.Load().get(tp.Topic, tp.Partition)
	if p == nil || p.view.Load().log != l {
		return
	}
	p.durable()
}

// broker describes a broker as the newest image shows it.
func (m *Manager) broker(id int32) partition.Broker {
	b, ok := m.image.Load().Cluster.Broker(id)
	if !ok {
		return partition.Broker{}
	}
	return partition.Broker{Known: true, Epoch: b.Epoch, Fenced: b.Fenced, ShuttingDown: b.InControlledShutdown}
}

// CurrentLeader returns the leader of a partition. It returns false if the metadata does
// not contain the partition.
func (m *Manager) CurrentLeader(tp types.TopicPartition) (LeaderHint, bool) {
	if p := m.table.Load().get(tp.Topic, tp.Partition); p != nil {
		return *p.view.Load().hint(), true
	}
	topic, ok := m.image.Load().Topics.ByName(tp.Topic)
	if !ok || tp.Partition < 0 || int(tp.Partition) >= len(topic.Partitions) {
		return LeaderHint{LeaderID: -1, LeaderEpoch: -1}, false
	}
	part := topic.Partitions[tp.Partition]
	return LeaderHint{LeaderID: part.Leader, LeaderEpoch: part.LeaderEpoch}, true
}

// hintFor returns the current leader for an answer, or nil if the error code has no such
// hint. A leader that refuses a request does not name itself, or the client would ask nobody else.
func (m *Manager) hintFor(tp types.TopicIDPartition, code kerrors.Code, fenced bool) *LeaderHint {
	if code != kerrors.NotLeaderOrFollower && (!fenced || code != kerrors.FencedLeaderEpoch) {
		return nil
	}
	h, ok := m.CurrentLeader(tp.TopicPartition())
	if !ok || h.LeaderID == m.opts.NodeID && code == kerrors.NotLeaderOrFollower {
		return nil
	}
	return &h
}

// Waiting returns, for each kind of operation, a function that counts the waiting ones.
// Metrics use it.
func (m *Manager) Waiting() map[string]func() int {
	fetches := func() int { return m.fetches.Waiting() + m.feedFetches.Waiting() }
	return map[string]func() int{"produce": m.produces.Waiting, "fetch": fetches, "delete_records": m.deletes.Waiting}
}
