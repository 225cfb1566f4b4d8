package controller

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/recordschema"
	"github.com/tidemark-io/tidemark/internal/types"
)

// partitionsPerSlice is how many partitions one step of a sweep looks at. That takes a few milliseconds.
const partitionsPerSlice = 1000

// sweep takes a broker that is no longer active out of more ISRs than one command should change. All
// other commands wait while one runs, also the heartbeats.
//
// The record that fences the broker comes with the first slice, and Tick does the others: first the
// partitions that it leads, then those that it follows. Meanwhile it is a member of ISRs like any broker
// whose end has not been noticed yet, so nothing is acknowledged without it. But it is elected nowhere.
// A new controller sees in the metadata what is left to do.
type sweep struct {
	update leaderUpdate
	// from is where the next slice begins. Without ELR, the last member stays in an ISR, so the
	// partitions that are done need not leave the index.
	from types.PartitionKey
}

// planLeaving removes a broker from its ISRs and as leader, or begins to. silent may be nil (see
// change.holds).
func (c *Core) planLeaving(p *plan, id int32, silent func(int32) bool) {
	u := leaderUpdate{remove: id, add: recordschema.NoLeader, unclean: recordschema.NoLeader, silent: silent}
	if set := c.index.isr[id]; set == nil || set.Len() <= c.sliceSize || !c.votersResumeSweeps() {
		p.updateLeaders(u, set)
		return
	}
	if c.sweepOf(id) == nil {
		c.sweeps = append(c.sweeps, &sweep{update: u})
	}
	c.planSlice(p, c.sweepOf(id))
}

// votersResumeSweeps reports whether every node that may be the next controller would finish a sweep. One of
// release 0.2.0 or older would leave the fenced broker as a leader. Those know no newer metadata.version.
func (c *Core) votersResumeSweeps() bool {
	return !slices.ContainsFunc(c.opts.Voters, func(id int32) bool {
		ctl, ok := c.now().Cluster.Controller(id)
		return ok && id != c.opts.NodeID && ctl.Features[image.FeatureMetadataVersion].Max <= OldestMetadataVersion
	})
}

// resumeSweeps finds what the last controller has left undone.
func (c *Core) resumeSweeps() {
	for b := range c.now().Cluster.All() {
		if !c.isActive(b.ID) && c.index.isr[b.ID] != nil {
			c.sweeps = append(c.sweeps, &sweep{update: leaderUpdate{remove: b.ID, add: recordschema.NoLeader, unclean: recordschema.NoLeader}})
		}
	}
}

// Sweeping reports whether a broker is being taken out of its ISRs. Tick should then be called again
// as soon as the commands that wait have run.
func (c *Core) Sweeping() bool { return len(c.sweeps) > 0 }

func (c *Core) sweepOf(id int32) *sweep {
	if i := slices.IndexFunc(c.sweeps, func(s *sweep) bool { return s.update.remove == id }); i >= 0 {
		return c.sweeps[i]
	}
	return nil
}

func (c *Core) endSweep(id int32) {
	c.sweeps = slices.DeleteFunc(c.sweeps, func(s *sweep) bool { return s.update.remove == id })
}

// sweepOn does the next slice. The leaderships of all brokers come before any ISR.
func (c *Core) sweepOn() []recordschema.MetadataRecord {
	// A broker is still active if its first slice could not be appended.
	c.sweeps = slices.DeleteFunc(c.sweeps, func(s *sweep) bool { return c.isActive(s.update.remove) })
	if !c.Sweeping() {
		return nil
	}
	leads := slices.IndexFunc(c.sweeps, func(s *sweep) bool { return c.index.hasLeaderships(s.update.remove) })
	p := c.newPlan()
	c.planSlice(p, c.sweeps[max(leads, 0)])
	return p.records
}

// planSlice plans the next slice of a sweep, or ends it. It moves on only past partitions that need no
// record, because the caller may fail to append the others.
func (c *Core) planSlice(p *plan, s *sweep) {
	id, left, before := s.update.remove, c.sliceSize, len(p.records)
	if c.index.hasLeaderships(id) {
		for k := range keys(c.index.leader[id]) {
			p.updateLeader(s.update, k)
			if left--; left == 0 {
				break
			}
		}
		return
	}
	more := false
	if set := c.index.isr[id]; set != nil {
		set.Ascend(s.from, func(k types.PartitionKey) bool {
			if len(p.records) == before {
				s.from = k
			}
			if more = left == 0; !more {
				p.updateLeader(s.update, k)
				left--
			}
			return !more
		})
	}
	if !more && len(p.records) == before {
		c.endSweep(id)
	}
}

// catchUp does on one partition what the sweeps that began before u have yet to do. So brokers leave an
// ISR in the order in which they were fenced, and the last one that was alive stays eligible.
func (p *plan) catchUp(u leaderUpdate, k types.PartitionKey) {
	for _, s := range p.c.sweeps {
		id := s.update.remove
		if id == u.remove {
			return
		}
		if part, ok := p.partition(k); ok && part.InISR(id) && id != u.add && !p.c.isActive(id) {
			p.changeLeader(s.update, k)
		}
	}
}
