package partition

import "github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"

// The controller may give a partition to another replica at any time, and a leader that is paused or cut
// off does not hear of that. So a leader gives a final answer only if somebody confirms that it still leads:
// the controller with a lease, or else the followers that could have replaced it.

// acksAlone reports whether the leader may acknowledge acks=1 before its followers have the record. What they
// lack is lost if the leader is replaced, so a shaky lease is enough only while the high watermark cannot move.
func (v *View) acksAlone(lease brokerlease.State) bool {
	if v.IsHandingOver() {
		return false
	}
	return v.Solo || lease == brokerlease.Steady || lease == brokerlease.Shaky && !v.enoughISR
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
