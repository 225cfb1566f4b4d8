package quorum

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Raft counts time in ticks. These are the ticks per election timeout and per heartbeat.
const (
	electionTicks  = 10
	heartbeatTicks = 1
	// inboxMessages bounds the raft messages waiting for the loop.
	inboxMessages = 1024
)

// Node is this process's member of the quorum: a controller, which runs raft with or without
// a vote, or an observer that only fetches the log.
type Node struct {
	opts Options
	log  *slog.Logger
	fs   vfs.FS
	dir  string // the partition directory, __cluster_metadata-0
	id   uint64 // raft id
	// description is added to each message; see describe.
	description []byte
	// startIndex is that of the last batch that the log had when it was opened.
	startIndex uint64

	meta      *metaLog
	snaps     *snapshots
	listeners []Listener

	// mu guards raft and the fields below that are derived from it. It is not held during
	// writes or callbacks, but raft may read old entries from disk while it is held.
	mu      sync.Mutex
	raft    *raft.RawNode // nil on an observer
	voters  voterSet      // the latest of history
	history voterHistory
	// contacts are by raft id. learners are those that this node has taken on as a leader.
	contacts map[uint64]*contact
	learners []uint64
	// ticks counts raft's ticks. announceAt and complainAt are the next ones at which this node may announce
	// itself, and warn of an answer.
	ticks, announceAt, complainAt uint64
	announcing                    map[target]bool
	// changing is true while a change of voters runs. votersEnd is the end of the last set that this node has
	// proposed in its epoch.
	changing  bool
	votersEnd int64
	// granted holds the last term in which each voter voted for this node.
	granted map[uint64]uint64
	// leading is true while Propose is allowed: this node leads epoch, and the listeners
	// have received its LeaderChange batch.
	leading    bool
	epoch      int32
	leader     uint64 // raft id, 0 none
	leaderID   int32  // node id, -1 none
	nextOffset int64  // of the next proposal; valid while leading
	// predecessor is the raft id of the last leader other than this node.
	predecessor uint64
	// installed is a snapshot that the writer has installed and the listeners have not seen.
	installed *SnapshotReader
	// catchUp is set while this voter may have forgotten votes or batches.
	catchUp *catchUp
	// acknowledged is the commit index of the last heartbeat, with the term of that heartbeat.
	acknowledged point
	// committed is the last batch that this node knows to be committed, across restarts.
	committed point
	doubt     error // see Status.Doubt
	// voterSeen and observerSeen hold what the other nodes last told this one, by node id.
	voterSeen, observerSeen map[int32]ReplicaState
	failed                  error
	closed                  bool          // the files are closed
	changed                 chan struct{} // closed and replaced to wake the callers of wait

	hw         atomic.Int64 // high watermark
	starved    atomic.Bool  // see Starved
	durableEnd atomic.Int64 // offset up to which the log is fsynced
	changedEnd atomic.Int64 // see committedEndFile
	// behindRecord is true from a start with a log that ends below Options.RecordedEnd, until it has caught up.
	behindRecord atomic.Bool

	// Only the loop uses these.
	epochStart *raftpb.Entry // the LeaderChange batch of the last epoch that this node led
	timers     electionTimers
	offered    []recordschema.ControlRecord // the header of the last snapshot that raft was offered
	shared     bool                         // the log has, or has had, other voters; see createDurableEnd
	// Only the writer uses this.
	savedLeader int32 // leader id in quorum-state

	inbox   chan inMessage
	writes  chan *write
	wake    chan struct{}
	ctx     context.Context // ends when the node is closed or fails
	cancel  context.CancelFunc
	done    chan struct{}
	started atomic.Bool
	helpers sync.WaitGroup // the writer and snapshot downloads
}

type inMessage struct {
	m *raftpb.Message
	// snapshot is the header of the snapshot that a MsgSnap names, once that is on this disk.
	snapshot []recordschema.ControlRecord
	// Without m, either learnerIn is the epoch of a leader that does not count this node as a voter,
	// or gone is the node id that VoterGone reports.
	learnerIn uint64
	gone      int32
}

// Open reads the metadata log, cuts a torn tail, and returns a node ready for Start. It refuses a log that has lost more.
func Open(o Options) (*Node, error) {
	n, err := newNode(o)
	if err != nil {
		return nil, err
	}
	store, err := n.recover()
	if err != nil {
		return nil, err
	}
	if n.isObserver() {
		return n, nil
	}
	if err := n.newRaft(); err != nil {
		return nil, errors.Join(err, store.Close(true))
	}
	return n, nil
}

func newNode(o Options) (*Node, error) {
	if err := o.fillDefaults(); err != nil {
		return nil, err
	}
	n := &Node{
		opts: o, log: o.Logger, fs: o.FS, dir: filepath.Join(o.Dir, logDirName), id: raftID(o.NodeID, o.DirectoryID),
		granted: map[uint64]uint64{}, changed: make(chan struct{}),
		inbox: make(chan inMessage, inboxMessages), wake: make(chan struct{}, 1),
		writes: make(chan *write, queuedWrites), done: make(chan struct{}), leaderID: -1,
		voterSeen: map[int32]ReplicaState{}, observerSeen: map[int32]ReplicaState{},
		contacts: map[uint64]*contact{}, announcing: map[target]bool{},
	}
	n.description = describe(n.self())
	n.ctx, n.cancel = context.WithCancel(context.Background())
	return n, nil
}

func (n *Node) newRaft() (err error) {
	defer func() {
		if p := recover(); p != nil { // raft panics when its storage breaks an invariant
			err = errorf("raft: %v", p)
		}
	}()
	first, _ := n.meta.FirstIndex()
	n.raft, err = raft.NewRawNode(&raft.Config{
		ID: n.id, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks,
		Storage: n.meta, Applied: first - 1, AsyncStorageWrites: true,
		MaxSizePerMsg: maxAppendBytes, MaxCommittedSizePerReady: 4 << 20,
		MaxUncommittedEntriesSize: maxUncommittedBytes,
		MaxInflightMsgs:           256, MaxInflightBytes: 4 << 20, // raft reads as much from disk while it holds mu
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true,
		StepDownOnRemoval: true,
		Logger:            raftLogger{n.log},
	})
	if err != nil {
		return errorf("raft: %w", err)
	}
	return nil
}

// Start runs the node's goroutine: it elects, commits and calls the listeners in the
// order given. A quorum of one elects itself at once. Later calls do nothing.
func (n *Node) Start(listeners ...Listener) {
	if n.started.Swap(true) {
		return
	}
	n.listeners = listeners
	go n.run()
}

// Close waits for the write in progress and stops the node. It is not needed for safety:
// a killed node recovers when it is opened again.
func (n *Node) Close() error {
	n.cancel()
	if n.started.Load() {
		<-n.done
	}
	n.snaps.writeMu.Lock() // wait for a snapshot being written
	defer n.snaps.writeMu.Unlock()
	n.mu.Lock()
	abandon := n.failed != nil && !errors.Is(n.failed, ErrClosed)
	if n.failed == nil {
		n.failed = ErrClosed
	}
	closed := n.closed
	n.closed = true
	n.mu.Unlock()
	if closed {
		return nil
	}
	return n.meta.store.Close(abandon)
}

// run is the node's goroutine. When it ends, nobody can propose any more and every
// listener learns that there is no leader.
func (n *Node) run() {
	defer close(n.done)
	n.fail(n.protect(n.loop))
	n.helpers.Wait()
	n.mu.Lock()
	err, wasEpoch := n.failed, n.epoch
	n.leading, n.leader, n.leaderID = false, 0, -1
	n.setInstalledLocked(nil)
	n.broadcastLocked()
	n.mu.Unlock()
	for _, l := range n.listeners {
		l.OnLeadership(Leadership{Epoch: wasEpoch, LeaderID: -1})
	}
	if !errors.Is(err, ErrClosed) {
		n.log.Error("metadata log failed, the node stops", "err", err)
		n.opts.OnFatal(err)
	}
}

// fail stops the node's goroutines. The first real error is kept as the reason.
func (n *Node) fail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.failed == nil || errors.Is(n.failed, ErrClosed) {
		n.failed = err
	}
	n.cancel()
}

// protect turns a panic of raft (unreadable storage, a broken invariant) into an error
// that stops the node.
func (n *Node) protect(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = errorf("raft: %v", p)
		}
	}()
	return f()
}

func (n *Node) loop() error {
	if err := n.loadSnapshot(); err != nil {
		return err
	}
	if n.isObserver() {
		return n.observe()
	}
	n.helpers.Go(func() { n.fail(n.protect(n.writeLoop)) })
	clock := clock{given: n.opts.Tick, period: time.Duration(n.opts.Config.ElectionTimeoutMs) * time.Millisecond / electionTicks}
	defer clock.run(false)
	var err error
	n.withRaft(func(r *raft.RawNode) {
		if n.isOnlyVoterLocked() && n.mayTickLocked() {
			err = r.Campaign()
		}
	})
	if err != nil {
		return errorf("campaign: %w", err)
	}
	n.ask()
	n.announce()
	for {
		if err := n.processReady(); err != nil {
			return err
		}
		select {
		case <-n.ctx.Done():
			return ErrClosed
		case <-n.wake:
		case <-clock.run(n.needsTicks()):
			n.withRaft(n.tick)
			n.ask()
			n.announce()
		case in := <-n.inbox:
			if err := n.receive(in); err != nil {
				return err
			}
		}
	}
}

// needsTicks is false for a quorum of one that nobody follows: it elects itself at the start, has
// no rival, and sends no heartbeats.
func (n *Node) needsTicks() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.isOnlyVoterLocked() || len(n.learners) > 0 || n.changing {
		return true
	}
	return !n.leading && n.raft.BasicStatus().RaftState == raft.StateFollower
}

// clock drives elections and heartbeats.
type clock struct {
	given  <-chan time.Time // Options.Tick
	period time.Duration
	ticker *time.Ticker
}

// run starts or stops the clock, and returns its channel.
func (c *clock) run(on bool) <-chan time.Time {
	switch {
	case c.given != nil:
		return c.given
	case !on && c.ticker != nil:
		c.ticker.Stop()
		c.ticker = nil
	case on && c.ticker == nil:
		c.ticker = time.NewTicker(c.period)
	}
	if c.ticker == nil {
		return nil
	}
	return c.ticker.C
}

func (n *Node) wakeLoop() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// broadcastLocked wakes every caller of wait.
func (n *Node) broadcastLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}
