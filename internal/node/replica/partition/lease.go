package partition

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
)

// The controller may give a partition to another replica at any time, and a leader that is paused or cut
// off does not hear of that. So a leader gives a final answer only if somebody confirms that it still leads:
// the controller with a lease, or else the followers that could have replaced it.

// acksAlone reports whether the leader may acknowledge acks=1 before its followers have the record. What they
// lack is lost if the leader is replaced, so a shaky lease is enough only while the high watermark cannot move.
func (v *View) acksAlone(lease brokerlease.State) bool {
	if v.retiring || v.leaving || v.admitting {
		return false
	}
	return v.Solo || lease == brokerlease.Steady || lease == brokerlease.Shaky && !v.enoughISR
}

// heir returns the follower that the controller elects if this leader is fenced: the first one in sync, unless
// another outranks it.
//
// A lease cannot save a record that was acknowledged just before the leader was paused. In strict durability the
// record is sent to the followers during the leader's fsync, so it costs little to wait for that too. The other
// levels have no fsync that would hide the wait. Nor does acks=1 wait for a follower that has stalled.
func (c *Core) heir() int32 {
	if !c.cfg.Strict || !c.watchesStalls() || c.underMinISR() {
		return NoLeader
	}
	r := c.remote(c.successor)
	for i := 0; r == nil || !slices.Contains(c.committed, r.id); i++ {
		if i == len(c.remotes) {
			return NoLeader
		}
		r = &c.remotes[i]
	}
	if r.stalled {
		return NoLeader
	}
	return r.id
}

// Confirmed reports whether this replica leads, and every other replica that the controller could have
// elected in a clean election still follows it. That takes the place of a lease while no controller answers.
func (c *Core) Confirmed(follows func(id int32) bool) bool {
	if c.role != RoleLeader || c.underMinISR() { // replicas outside the ISR may be eligible
		return false
	}
	for _, id := range c.maximal {
		if id != c.cfg.NodeID && !follows(id) {
			return false
		}
	}
	return true
}

// Retire makes a leader refuse appends and stop acknowledging on its own, because the metadata names a
// successor. It goes on serving its followers until it gets its next role, so that the successor can fetch what
// was acknowledged with acks=1.
func (c *Core) Retire() Effects {
	c.retiring = c.role == RoleLeader
	return c.effects()
}

// Copied reports whether a follower has fetched the records below end, as far as this log has them.
func (c *Core) Copied(id int32, end int64) bool {
	r := c.remote(id)
	return r == nil || r.logEnd >= min(end, c.logEnd)
}
