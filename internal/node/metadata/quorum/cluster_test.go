package quorum

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// lossyNet connects three nodes. It drops, repeats and delays messages, as chosen by a
// seeded random source.
type lossyNet struct {
	mu    sync.Mutex
	rng   *rand.Rand
	nodes map[int32]*Node
	tapes map[int32]*tape
	cut   map[int32]bool // unreachable
	apart [2]int32       // cannot reach each other
	// relisted means that the bootstrap servers of all nodes have the present ports.
	relisted bool
	side     [8]bool // nodes reach only those on their own side
	loss     int     // percent
	held     []heldMessage
}

type heldMessage struct {
	to int32
	m  *raftpb.Message
}

type port struct {
	net  *lossyNet
	self int32
}

func (p port) Send(to Voter, m *raftpb.Message) { p.net.send(p.self, to, m) }

func (p port) FetchSnapshot(_ context.Context, from Voter, id SnapshotID, position int64, maxBytes int) ([]byte, int64, error) {
	p.net.mu.Lock()
	n, cut := p.net.nodes[from.NodeID], p.net.cut[from.NodeID] || p.net.cut[p.self]
	p.net.mu.Unlock()
	if n == nil || cut {
		return nil, 0, fmt.Errorf("unreachable")
	}
	c, err := n.ReadSnapshot(id, position, min(maxBytes, 100))
	return c.Data, c.TotalBytes, err
}

func (p port) Announce(_ context.Context, to, self Voter) (Lead, error) {
	p.net.mu.Lock()
	if p.net.relisted && to.Address() != "" && to.Endpoints[0] == endpoint(to.NodeID, 0) {
		to.NodeID = -1 // a node asks each address once, so this one stands for the bootstrap server too
	}
	id := p.net.at(to)
	n, apart := p.net.nodes[id], p.net.cut[id] || p.net.cut[p.self] || p.net.side[id] != p.net.side[p.self]
	p.net.mu.Unlock()
	if n == nil || apart {
		return Lead{}, fmt.Errorf("unreachable")
	}
	return n.Announced(self)
}

// at returns the node that listens at a voter's address, or 0. Voters without an address are found by their id.
func (w *lossyNet) at(v Voter) int32 {
	if v.Address() == "" {
		return v.NodeID
	}
	for id, n := range w.nodes {
		if n != nil && (n.self().Address() == v.Address() || w.relisted && v.NodeID < 0 && n.self().Endpoints[0].Host == v.Endpoints[0].Host) {
			return id
		}
	}
	return 0
}

func (p port) FetchLog(_ context.Context, from Voter, in FetchInput) (FetchResult, error) {
	time.Sleep(tickTime / 3)
	p.net.mu.Lock()
	n, apart := p.net.nodes[from.NodeID], p.net.cut[from.NodeID] != p.net.cut[p.self] // it may be cut off together with a voter
	p.net.mu.Unlock()
	if n == nil || apart {
		return FetchResult{}, fmt.Errorf("unreachable")
	}
	return n.ReadLog(in)
}

func (w *lossyNet) send(from int32, receiver Voter, m *raftpb.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	to := w.at(receiver)
	if w.cut[from] || w.cut[to] || w.side[from] != w.side[to] || w.apart == [2]int32{from, to} || w.apart == [2]int32{to, from} || w.rng.IntN(100) < w.loss {
		return
	}
	w.held = append(w.held, heldMessage{to, m})
	if w.rng.IntN(100) < w.loss {
		w.held = append(w.held, heldMessage{to, m})
	}
	if w.loss > 0 && w.rng.IntN(4) == 0 && len(w.held) > 1 { // a later message overtakes an earlier one
		i := w.rng.IntN(len(w.held))
		w.held[i], w.held[len(w.held)-1] = w.held[len(w.held)-1], w.held[i]
	}
}

// flush delivers the delayed messages, and reports whether there were any.
func (w *lossyNet) flush() bool {
	w.mu.Lock()
	held := w.held
	w.held = nil
	w.mu.Unlock()
	for _, h := range held {
		w.mu.Lock()
		n, cut := w.nodes[h.to], w.cut[h.to]
		w.mu.Unlock()
		if n != nil && !cut {
			ctx, cancel := context.WithTimeout(context.Background(), testPatience)
			_ = n.Step(ctx, h.m) // a stopped node returns an error
			cancel()
		}
	}
	return len(held) > 0
}

// trio is three voters with the ids 1 to 3. Node 4, if it is opened, is an observer.
type trio struct {
	t     *testing.T
	net   *lossyNet
	disks map[int32]*vfs.Mem
	ticks map[int32]chan time.Time
	// backups are old copies of the disks.
	backups [5]*vfs.Mem
	// fsyncTime is how long an fsync takes on each node. A change also affects those that run.
	fsyncTime [8]atomic.Int64
	// controllers is the highest id of a node that runs raft.
	controllers int32
}

func trioVoters() []Voter {
	var out []Voter
	for id := int32(1); id <= 3; id++ {
		out = append(out, Voter{NodeID: id, DirectoryID: types.UUID{0: byte(id)}})
	}
	return out
}

// withTrio runs a test in virtual time, in which a step takes a tick.
func withTrio(t *testing.T, seed uint64, test func(*testing.T, *trio)) {
	cryptotest.SetGlobalRandom(t, seed) // raft draws its election jitter there
	synctest.Test(t, func(t *testing.T) {
		c := newTrio(t, seed)
		defer c.close()
		test(t, c)
	})
}

const tickTime = 100 * time.Millisecond

func emptyTrio(t *testing.T, seed uint64) *trio {
	return &trio{
		t: t, controllers: 3, disks: map[int32]*vfs.Mem{}, ticks: map[int32]chan time.Time{},
		net: &lossyNet{
			rng: rand.New(rand.NewPCG(seed, 1)), nodes: map[int32]*Node{}, tapes: map[int32]*tape{}, cut: map[int32]bool{},
		},
	}
}

func newTrio(t *testing.T, seed uint64) *trio {
	c := emptyTrio(t, seed)
	for _, v := range trioVoters() {
		c.newDisk(v.NodeID)
		c.open(v.NodeID)
	}
	c.settle() // they find out that the cluster is new
	return c
}

func (c *trio) newDisk(id int32) {
	c.disks[id] = vfs.NewMem()
	if err := Format(c.disks[id], testDir, FormatOptions{Voters: trioVoters(), Bootstrap: bootstrapRecords(), NowMs: 1}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *trio) options(id int32) Options {
	c.ticks[id] = make(chan time.Time)
	cfg := config.Defaults().Quorum
	cfg.SegmentBytes, cfg.RetentionBytes = 2000, 1
	disk := errfs.Wrap(c.disks[id], errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		// Snapshots are written under a lock, and virtual time stands still for its waiters.
		slow := op.Kind == errfs.Sync && (strings.HasSuffix(op.Path, ".log") || strings.Contains(op.Path, quorumStateFile))
		for start := time.Now(); slow && int64(time.Since(start)) < c.fsyncTime[id].Load(); {
			time.Sleep(tickTime)
		}
		return nil
	}})
	o := Options{
		FS: disk, Dir: testDir, NodeID: id, DirectoryID: types.UUID{0: byte(id)},
		Config: cfg, Transport: port{c.net, id}, Tick: c.ticks[id],
	}
	if id > c.controllers {
		o.Fetcher, o.StaticVoters = port{c.net, id}, trioVoters()
	}
	return o
}

func (c *trio) open(id int32) { c.openWith(c.options(id)) }

// openWith starts a node. The listeners come before its tape.
func (c *trio) openWith(o Options, listeners ...Listener) *Node {
	id := o.NodeID
	n, err := Open(o)
	if err != nil {
		c.t.Fatal(err)
	}
	l := newTape()
	c.net.mu.Lock()
	c.net.nodes[id], c.net.tapes[id] = n, l
	c.net.mu.Unlock()
	n.Start(append(listeners, l)...)
	return n
}

func (c *trio) node(id int32) (*Node, *tape) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	return c.net.nodes[id], c.net.tapes[id]
}

// step advances every node's clock by a tick and delivers messages.
func (c *trio) step() {
	for id := int32(1); id <= c.controllers; id++ {
		if n, _ := c.node(id); n != nil {
			select {
			case c.ticks[id] <- time.Time{}:
			case <-n.done:
			}
		}
		c.settle()
	}
	time.Sleep(tickTime)
}

// settle delivers messages until the nodes have nothing more to say.
func (c *trio) settle() {
	for range 20 {
		if synctest.Wait(); !c.net.flush() {
			return
		}
	}
}

func (c *trio) steps(n int) {
	for range n {
		c.step()
	}
}

// crash cuts the power of a node.
func (c *trio) crash(id int32, unsyncedPercent int) {
	n, _ := c.node(id)
	c.net.mu.Lock()
	c.net.nodes[id] = nil
	c.net.mu.Unlock()
	c.setCut(id, true)
	c.disks[id] = c.disks[id].CrashClone(vfs.CrashOptions{UnsyncedPercent: unsyncedPercent, Seed: 7})
	c.fsyncTime[id].Store(0)
	if err := n.Status().Failed; err != nil {
		c.t.Errorf("node %d had failed: %v", id, err)
	}
	mustClose(c.t, n)
	c.setCut(id, false)
}

// until repeats step until cond holds.
func (c *trio) until(what string, cond func() bool) {
	c.t.Helper()
	deadline := time.Now().Add(5 * time.Minute)
	for !cond() {
		c.step()
		if time.Now().After(deadline) {
			for id := int32(1); id <= c.controllers; id++ {
				if n, l := c.node(id); n != nil {
					c.t.Logf("node %d: %+v, %d names", id, n.Status(), len(l.topicNames()))
				}
			}
			c.t.Fatalf("%s: waited too long", what)
		}
	}
}

func (c *trio) leader() *Node {
	for id := int32(1); id <= c.controllers; id++ {
		n, _ := c.node(id)
		c.net.mu.Lock()
		cut := c.net.cut[id]
		c.net.mu.Unlock()
		if n != nil && !cut && n.Status().IsLeader {
			return n
		}
	}
	return nil
}

// awaitLeader steps until there is a leader and returns it. The leader may step down at
// any moment afterwards.
func (c *trio) awaitLeader() *Node {
	c.t.Helper()
	var n *Node
	c.until("a leader", func() bool { n = c.leader(); return n != nil })
	return n
}

// propose commits a record. It offers it to each new leader that does not have it.
func (c *trio) propose(name string) {
	c.t.Helper()
	var offeredIn int32
	c.until("commit "+name, func() bool {
		synctest.Wait()
		n := c.leader()
		if n == nil || c.has(n.opts.NodeID, name) {
			return n != nil
		}
		if epoch := n.Status().LeaderEpoch; epoch > offeredIn {
			if _, err := n.Propose(topics(name), true); err == nil {
				offeredIn = epoch
			}
		}
		return false
	})
}

func (c *trio) has(id int32, name string) bool {
	_, l := c.node(id)
	return slices.Contains(l.topicNames(), name)
}

func (c *trio) setLoss(percent int) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.loss = percent
}

func (c *trio) setCut(id int32, cut bool) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.net.cut[id] = cut
}

func (c *trio) close() {
	for id := int32(1); id <= c.controllers+1; id++ {
		c.fsyncTime[id].Store(0)
		if n, _ := c.node(id); n != nil {
			if err := n.Close(); err != nil {
				c.t.Error(err)
			}
		}
	}
}

// sameLogs compares the bytes of the logs, from the highest start offset on.
func (c *trio) sameLogs() {
	c.t.Helper()
	var from int64
	for _, n := range c.net.nodes {
		from = max(from, n.meta.store.StartOffset())
	}
	read := func(id int32) string {
		n, _ := c.node(id)
		var all []byte
		for off := from; off < n.meta.store.EndOffset(); {
			data, err := n.meta.store.Read(off, 1<<20)
			if err != nil || len(data) == 0 {
				c.t.Fatalf("node %d: read at %d: %v", id, off, err)
			}
			all = append(all, data...)
			for len(data) > 0 {
				m, _ := batchBounds(data)
				off, data = m.end, data[m.size:]
			}
		}
		return string(all)
	}
	one := read(1)
	for id := range c.net.nodes {
		if read(id) != one {
			c.t.Fatalf("the logs of nodes 1 and %d differ from offset %d on", id, from)
		}
	}
}

// TestThreeVotersReachTheSameLog runs a quorum of three over a network that loses,
// repeats and reorders messages. The test isolates a leader, and it crashes a follower
// that must then catch up from a snapshot.
func TestThreeVotersReachTheSameLog(t *testing.T) {
	for seed := uint64(1); seed <= 4; seed++ {
		t.Run(fmt.Sprintf("seed%d", seed), func(t *testing.T) {
			withTrio(t, seed, func(t *testing.T, c *trio) {
				c.setLoss(20)
				for i := range 5 {
					c.propose(name(i))
				}
				c.until("first records", func() bool { return c.has(1, name(4)) || c.has(2, name(4)) || c.has(3, name(4)) })
				c.cutLeader()
				c.crashAndSnapshot()
				c.setLoss(0)
				c.propose("last")
				c.until("all have the last record", func() bool { return c.has(1, "last") && c.has(2, "last") && c.has(3, "last") })
				c.until("equal ends", func() bool {
					a, _ := c.node(1)
					b, _ := c.node(2)
					d, _ := c.node(3)
					return a.durableEnd.Load() == b.durableEnd.Load() && b.durableEnd.Load() == d.durableEnd.Load()
				})
				c.sameLogs()
				for id := int32(1); id <= 3; id++ {
					if _, l := c.node(id); len(l.gaps) > 0 {
						t.Errorf("node %d: %v", id, l.gaps)
					}
				}
			})
		})
	}
}

// cutLeader isolates the leader together with a proposal. The others continue and the
// network heals. All nodes must then agree on whether that proposal exists.
func (c *trio) cutLeader() {
	old := c.awaitLeader()
	c.setCut(old.opts.NodeID, true)
	_, _ = old.Propose(topics("orphan"), true) // may or may not commit
	c.propose("fresh")
	c.setCut(old.opts.NodeID, false)
	c.until("the old leader follows", func() bool { return c.has(old.opts.NodeID, "fresh") })
}

// crashAndSnapshot crashes a follower, makes the others take snapshots and delete their
// logs, and restarts the follower.
func (c *trio) crashAndSnapshot() {
	down := c.awaitLeader().opts.NodeID%3 + 1
	c.crash(down, 50)
	for round := range 3 {
		for i := range 20 {
			c.propose(fmt.Sprintf("round%d-%d", round, i))
		}
		last := fmt.Sprintf("round%d-19", round)
		for id := int32(1); id <= 3; id++ {
			if id == down {
				continue
			}
			c.until("records before a snapshot", func() bool { return c.has(id, last) })
			n, l := c.node(id)
			if _, err := n.TakeSnapshot(imageOf(c.t, l)); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	c.open(down)
	c.until("the restarted node caught up", func() bool { return c.has(down, "round2-19") })
	if _, l := c.node(down); l.snapshot.Offset == 0 {
		c.t.Error("the restarted node did not need a snapshot; the test lost its point")
	}
}
