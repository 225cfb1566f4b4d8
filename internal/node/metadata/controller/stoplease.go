package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/extension/stopping"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// leaseCheckMs is how often the controller looks for leases that have ended.
const leaseCheckMs = 250

// stopLeases are the nodes that have been allowed to stop. They are soft state, which from
// tidemark.version 1 on is also copied to the log whenever it differs from the image.
//
// The log has the length of a lease and not its end, so no two clocks are compared. A new controller
// lets each lease begin again, as it does with sessions.
type stopLeases struct {
	held map[int32]heldLease
	// graceEndsMs is when holders have had the time to renew what the last controller kept in memory.
	graceEndsMs int64
	nextCheckMs int64
}

type heldLease struct {
	recordschema.StopLease
	endsMs int64
}

func newStopLeases(stored []recordschema.StopLease, nowMs int64) stopLeases {
	l := stopLeases{held: map[int32]heldLease{}, graceEndsMs: nowMs + stopping.GraceMs, nextCheckMs: nowMs}
	for _, s := range stored {
		l.held[s.NodeID] = heldLease{s, nowMs + s.LengthMs}
	}
	return l
}

// StopInput is a question about stopping a node.
type StopInput struct {
	NowMs    int64
	Question stopping.Question
	// Follows has every voter, and says whether it has the whole metadata log.
	Follows map[int32]bool
}

// AskToStop says whether a node may stop, and gives, renews or ends its lease.
func (c *Core) AskToStop(in StopInput) Result[stopping.Answer] {
	q := in.Question
	if err := q.Check(); err != nil {
		return Result[stopping.Answer]{Response: stopping.Answer{Problem: err.Error()}}
	}
	c.endLeases(in.NowMs)
	a := stopping.Answer{Nodes: c.nodesToStop(in), Stored: c.now().Features.Allows(formats.StopLeases)}
	switch node := stopping.Find(a.Nodes, q.Node); {
	case node == nil && q.Action == stopping.Look && q.Node == stopping.NoNode:
	case node == nil && q.Action == stopping.Release && c.leases.held[q.Node].Holder == q.Holder: // it was removed
		delete(c.leases.held, q.Node)
	case node == nil:
		a.Problem = fmt.Sprintf("node %d is neither a registered broker nor a voter", q.Node)
	case q.Action == stopping.Look || q.Action == stopping.Take:
		a.Verdict = stopping.Judge(a.Nodes, c.now().Replication(c.minISR), node, q.Holder)
		if !a.Stored && in.NowMs < c.leases.graceEndsMs && node.Holder == "" {
			a.Verdict.Waits = append(a.Verdict.Waits, "the active controller is new, and waits a few seconds to hear of earlier leases")
		}
		if q.Action == stopping.Take && a.Verdict.Yes(q.Accept) {
			c.giveLease(node, in)
		}
	case node.Holder != "" && node.Holder != q.Holder:
		a.Problem = fmt.Sprintf("the lease of node %d belongs to %s", q.Node, node.Holder)
	case q.Action == stopping.Release:
		delete(c.leases.held, q.Node)
		node.Holder, node.LeaseMs = "", 0
	case q.Incarnation == node.Incarnation:
		c.giveLease(node, in) // without a judgement: the node may be stopping already
	}
	return Result[stopping.Answer]{Records: c.leaseRecords(c.now().Features.Level(formats.Feature)), Response: a}
}

func (c *Core) giveLease(node *stopping.Node, in StopInput) {
	q := in.Question
	incarnation, _ := c.incarnationOf(q.Node)
	c.leases.held[q.Node] = heldLease{
		StopLease: recordschema.StopLease{NodeID: q.Node, IncarnationID: incarnation, Holder: q.Holder, LengthMs: q.LeaseMs},
		endsMs:    in.NowMs + q.LeaseMs,
	}
	node.Holder, node.LeaseMs = q.Holder, q.LeaseMs
	c.replacements.countAgain()
}

// incarnationOf identifies the last process of a node that has registered.
func (c *Core) incarnationOf(id int32) (types.UUID, bool) {
	if b, ok := c.now().Cluster.Broker(id); ok {
		return b.IncarnationID, true
	}
	if ctl, ok := c.now().Cluster.Controller(id); ok {
		return ctl.IncarnationID, true
	}
	return types.ZeroUUID, false
}

// nodesToStop returns the brokers and voters, by id.
func (c *Core) nodesToStop(in StopInput) []stopping.Node {
	ids := slices.Collect(maps.Keys(in.Follows))
	for b := range c.now().Cluster.All() {
		ids = append(ids, b.ID)
	}
	slices.Sort(ids)
	behind, silent := stopping.Behind(c.now().Replication(nil)), c.silentAt(in.NowMs)
	var nodes []stopping.Node
	for _, id := range slices.Compact(ids) {
		n := stopping.Node{ID: id, Active: id == c.opts.NodeID}
		n.Follows, n.Voter = in.Follows[id]
		if ctl, ok := c.now().Cluster.Controller(id); ok && len(ctl.Endpoints) > 0 {
			n.Host = ctl.Endpoints[0].Host
		}
		if b, ok := c.now().Cluster.Broker(id); ok {
			n.Broker, n.Fenced, n.Behind = true, b.Fenced, behind[id]
			if heardMs, ok := c.contacts[brokerSession{id, b.Epoch}]; ok && in.NowMs <= c.expiresMs(heardMs) {
				n.Health = c.healthOf(id)
			}
			n.Silent = !b.Fenced && (b.InControlledShutdown || silent(id))
			if len(b.Endpoints) > 0 {
				n.Host = cmp.Or(b.Endpoints[0].Host, n.Host)
			}
		}
		if incarnation, ok := c.incarnationOf(id); ok {
			n.Incarnation = incarnation.String()
		}
		if l, ok := c.leases.held[id]; ok {
			n.Holder, n.LeaseMs = l.Holder, l.endsMs-in.NowMs
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// endLeases forgets the leases that have expired, and those whose node has started again and is in sync.
// A voter that has returned need not have caught up, because every question looks at that anew.
func (c *Core) endLeases(nowMs int64) {
	maps.DeleteFunc(c.leases.held, func(id int32, l heldLease) bool {
		if incarnation, _ := c.incarnationOf(id); nowMs >= l.endsMs || incarnation == l.IncarnationID {
			return nowMs >= l.endsMs
		}
		_, broker := c.now().Cluster.Broker(id)
		return !broker || c.isActive(id) && stopping.Behind(c.now().Replication(nil))[id].Count == 0
	})
}

// leaseRecords returns the record that brings the log's leases up to date, if level lets it have any.
func (c *Core) leaseRecords(level int16) []recordschema.MetadataRecord {
	leases := []recordschema.StopLease{}
	for _, id := range slices.Sorted(maps.Keys(c.leases.held)) {
		leases = append(leases, c.leases.held[id].StopLease)
	}
	same := func(a, b recordschema.StopLease) bool {
		return a.NodeID == b.NodeID && a.IncarnationID == b.IncarnationID && a.Holder == b.Holder && a.LengthMs == b.LengthMs
	}
	if !formats.Allows(level, formats.StopLeases) || slices.EqualFunc(leases, c.now().Leases, same) {
		return nil
	}
	return []recordschema.MetadataRecord{&recordschema.NoOpRecord{StopLeases: leases}}
}

func (c *Core) hasLeases() bool { return len(c.leases.held)+len(c.now().Leases) > 0 }

// tickLeases ends leases if that is due.
func (c *Core) tickLeases(nowMs int64) []recordschema.MetadataRecord {
	if !c.hasLeases() || nowMs < c.leases.nextCheckMs {
		return nil
	}
	c.endLeases(nowMs)
	records := c.leaseRecords(c.now().Features.Level(formats.Feature))
	if len(records) == 0 {
		c.leases.nextCheckMs = nowMs + leaseCheckMs
	}
	return records
}
