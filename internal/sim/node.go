package sim

import (
	"encoding/binary"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// node is a machine. It holds what outlives a process.
type node struct {
	w       *world
	id      int32
	process *process // nil while it is down
	starts  uint64

	dir        types.UUID
	logs       [topicCount]*diskLog
	cleanEpoch int64 // the broker epoch in the marker of a clean stop, or -1
	damaged    bool  // fsynced records are missing, and no registration has said so yet

	slowDiskUntilMs, fullDiskUntilMs, slowMetadataUntilMs int64

	// The last incarnations whose page cache, or whose fsynced records, were lost. Only the
	// checks know these.
	lostCache, lostDisk uint64
}

func (w *world) addNode() *node {
	n := &node{w: w, id: int32(len(w.nodes) + 1), cleanEpoch: -1}
	n.dir = n.newID()
	w.nodes = append(w.nodes, n)
	return n
}

func (w *world) node(id int32) *node { return w.nodes[id-1] }

// newID returns an id that stands for the node and the number of its starts.
func (n *node) newID() types.UUID {
	id := types.UUID{byte(n.id)}
	binary.BigEndian.PutUint64(id[8:], n.starts)
	return id
}

func startsIn(id types.UUID) uint64 { return binary.BigEndian.Uint64(id[8:]) }

func (n *node) eachLog(do func(*diskLog)) {
	for _, l := range n.logs {
		if l != nil {
			do(l)
		}
	}
}

func (n *node) start() {
	if n.process != nil {
		return
	}
	n.w.note("n%d starts", int64(n.id))
	n.starts++
	n.process = &process{w: n.w, node: n}
	n.eachLog((*diskLog).recover)
	if slices.Contains(n.w.brokers, n) {
		n.process.broker = startBroker(n.process)
	}
}

// kill ends the process. The page cache survives that.
func (n *node) kill() {
	n.w.note("n%d ends", int64(n.id))
	n.process = nil
}

// cutPower loses all or some of what was not fsynced.
func (n *node) cutPower() {
	n.w.note("n%d loses power", int64(n.id))
	n.process, n.lostCache = nil, n.starts
	n.eachLog(func(l *diskLog) { l.truncate(pick(n.w, l.durable, n.w.between(l.durable, l.end()))) })
}

// loseDisk replaces the disk by an empty one, or loses fsynced records from it.
func (n *node) loseDisk() {
	n.cutPower()
	n.lostDisk, n.cleanEpoch = n.starts, -1
	if n.w.chance(2) {
		n.w.note("n%d gets a new disk", int64(n.id))
		n.dir, n.logs = n.newID(), [topicCount]*diskLog{}
		return
	}
	n.w.note("n%d loses fsynced records", int64(n.id))
	n.damaged = true
	n.eachLog(func(l *diskLog) { l.truncate(n.w.between(l.start, l.end())) })
}

// process is one incarnation of a node.
type process struct {
	w             *world
	node          *node
	broker        *broker // nil on a node that is only a controller
	pausedUntilMs int64
}

func (p *process) running() bool {
	return p != nil && p.node.process == p && p.pausedUntilMs <= p.w.nowMs
}

// after plans an event that ends with the process, and waits while it is paused.
func (p *process) after(ms int64, do func()) {
	p.w.after(ms, func() {
		switch {
		case p.running():
			do()
		case p.node.process == p:
			p.after(p.pausedUntilMs-p.w.nowMs+p.w.between(0, 5), do)
		}
	})
}
