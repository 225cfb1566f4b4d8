package quorum

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// pool is five controllers with the ids 1 to 5, whose votes come and go. They find each other by address, and all
// know the first address of each. A witness listens on every node.
type pool struct {
	*trio
	static     bool // nodes 1 to 3 have controller.quorum.voters
	disk, port [6]byte
	wrap       func(int32, vfs.FS) vfs.FS

	mu      sync.Mutex
	leaders map[int32]int32  // by epoch
	batches map[int64]string // committed, by offset
	names   []string         // committed
}

const poolSize = 5

// withPool begins with node 1 as the only voter, or with three static ones. No other node runs.
func withPool(t *testing.T, seed uint64, static bool, test func(*testing.T, *pool)) {
	cryptotest.SetGlobalRandom(t, seed)
	synctest.Test(t, func(t *testing.T) {
		c := &pool{trio: emptyTrio(t, seed), static: static, leaders: map[int32]int32{}, batches: map[int64]string{}}
		c.controllers = poolSize
		defer c.close()
		if static {
			for id := range int32(3) {
				c.format(id+1, FormatOptions{})
				c.start(id + 1)
			}
		} else {
			c.format(1, FormatOptions{Voters: []Voter{c.voter(1)}})
			c.start(1)
		}
		c.propose("first")
		test(t, c)
	})
}

func (c *pool) voter(id int32) Voter {
	return Voter{NodeID: id, DirectoryID: types.UUID{byte(id), c.disk[id]}, Endpoints: []types.Endpoint{endpoint(id, c.port[id])}}
}

func endpoint(id int32, port byte) types.Endpoint {
	return types.Endpoint{Listener: "CONTROLLER", Host: fmt.Sprint("node", id), Port: 9000 + int32(port)}
}

func (c *pool) format(id int32, o FormatOptions) {
	c.disks[id], o.Bootstrap = vfs.NewMem(), bootstrapRecords()
	if err := Format(c.disks[id], testDir, o); err != nil {
		c.t.Fatal(err)
	}
}

func (c *pool) options(id int32) Options {
	o, v := c.trio.options(id), c.voter(id)
	o.DirectoryID, o.Endpoints = v.DirectoryID, v.Endpoints
	for other := int32(1); other <= poolSize; other++ {
		o.BootstrapServers = append(o.BootstrapServers, endpoint(other, 0))
		if c.static && id <= 3 && other <= 3 {
			o.StaticVoters = append(o.StaticVoters, Voter{NodeID: other, Endpoints: []types.Endpoint{endpoint(other, 0)}})
		}
	}
	if c.wrap != nil {
		o.FS = c.wrap(id, o.FS)
	}
	return o
}

func (c *pool) start(id int32) *Node { return c.openWith(c.options(id), witness{c, id}) }

func (c *pool) restart(id int32) *Node {
	c.crash(id, 0)
	return c.start(id)
}

// arrive starts a controller with a new disk.
func (c *pool) arrive(id int32) {
	if n, _ := c.node(id); n != nil {
		c.crash(id, 0)
	}
	c.disk[id]++
	c.format(id, FormatOptions{Joins: true, WantsVote: true})
	c.start(id)
}

// witness checks that no epoch has two leaders, and no offset two committed batches.
type witness struct {
	*pool
	id int32
}

func (w witness) OnSnapshot(*SnapshotReader) {}

func (w witness) OnLeadership(l Leadership) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.LeaderID < 0 {
		return
	}
	if known, ok := w.leaders[l.Epoch]; ok && known != l.LeaderID {
		w.t.Errorf("epoch %d has the leaders %d and %d", l.Epoch, known, l.LeaderID)
	}
	w.leaders[l.Epoch] = l.LeaderID
}

func (w witness) OnCommitted(c Committed) {
	if n, _ := w.node(w.id); n == nil {
		return // its power is cut, and the process has gone on with a disk that nobody will see again
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range c.Batches {
		var one tape
		one.note(b.Records)
		text := fmt.Sprint(b.Epoch, b.LastOffset, one.names)
		known, ok := w.batches[b.BaseOffset]
		if ok && known != text {
			w.t.Errorf("node %d commits %s at offset %d, and another one has committed %s", w.id, text, b.BaseOffset, known)
		} else if !ok {
			w.batches[b.BaseOffset], w.names = text, append(w.names, one.names...)
		}
	}
}

// begin runs a change beside the test.
func begin(change func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- change() }()
	synctest.Wait()
	return done
}

func (c *pool) finish(done <-chan error) error {
	c.t.Helper()
	c.until("the end of a change", func() bool { return len(done) > 0 })
	return <-done
}

// ask gives a change to the leader, and again after an answer that invites that.
func (c *pool) ask(change func(*Node) error) (err error) {
	c.t.Helper()
	for range 10 {
		leader := c.awaitLeader()
		err = c.finish(begin(func() error { return change(leader) }))
		if code := kerrors.CodeOf(err); code != kerrors.NotLeaderOrFollower && code != kerrors.RequestTimedOut {
			break
		}
	}
	return err
}

func (c *pool) must(change func(*Node) error) {
	c.t.Helper()
	if err := c.ask(change); err != nil {
		c.t.Fatal(err)
	}
}

func (c *pool) adding(id int32) func(*Node) error {
	dir := c.voter(id).DirectoryID
	return func(n *Node) error { return n.AddVoter(c.t.Context(), id, dir) }
}

// removing names the directory that the asked node has for the voter.
func (c *pool) removing(id int32) func(*Node) error {
	return func(n *Node) error {
		var dir types.UUID
		for _, v := range n.Status().Voters {
			if v.NodeID == id {
				dir = v.DirectoryID
			}
		}
		return n.RemoveVoter(c.t.Context(), id, dir)
	}
}

func (c *pool) upgrading(n *Node) error { return n.UpgradeVoters(c.t.Context(), false) }

func (c *pool) grow(ids ...int32) {
	c.t.Helper()
	for _, id := range ids {
		c.arrive(id)
		c.must(c.adding(id))
	}
}

func (c *pool) running() (ids []int32) {
	for id := int32(1); id <= poolSize; id++ {
		if n, _ := c.node(id); n != nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// split lets these nodes reach only each other. Without any, it heals the network.
func (c *pool) split(ids ...int32) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for id := range c.net.side {
		c.net.side[id] = slices.Contains(ids, int32(id))
	}
}

// converge checks that all running nodes get a new record, and have everything that was ever committed. If voters are
// given, all must have those.
func (c *pool) converge(voters ...int32) {
	c.t.Helper()
	c.mu.Lock()
	mark := fmt.Sprint("mark", len(c.names))
	c.mu.Unlock()
	c.propose(mark)
	for _, id := range c.running() {
		n, l := c.node(id)
		c.until(fmt.Sprintf("node %d has %s", id, mark), func() bool { return c.has(id, mark) && !n.Status().CatchingUp })
		if got, _ := n.Voters(); voters != nil && !slices.Equal(got, voters) {
			c.t.Errorf("node %d has the voters %v, want %v", id, got, voters)
		}
		has := l.topicNames()
		c.mu.Lock()
		for _, name := range c.names[:slices.Index(c.names, mark)] {
			if !slices.Contains(has, name) || len(l.gaps) > 0 {
				c.t.Errorf("%s was committed, and node %d lacks it (gaps: %v)", name, id, l.gaps)
			}
		}
		c.mu.Unlock()
	}
}
