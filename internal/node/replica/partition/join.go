package partition

import "slices"

// A follower that joins the ISR may become the heir. The high watermark is not enough for that, because records above
// it have been acknowledged with acks=1. So the follower first fetches those too. Meanwhile acks=1 waits for the high
// watermark, or a busy producer would keep the follower out for ever.

// hasAcksOne reports whether a follower that may otherwise join has what was acknowledged without it. If not, the
// leader starts admitting it. A leader without an heir promises nothing for acks=1, and needs the follower at once.
func (c *Core) hasAcksOne(r *remote) bool {
	if c.heir() == NoLeader {
		return true
	}
	if r.joinsAt == 0 {
		r.joinsAt = min(c.transfers.acksOneEnd, c.logEnd)
	}
	return r.logEnd >= r.joinsAt
}

// admitting reports whether a follower is on its way into the ISR. As with the heir, acks=1 does not wait for one that
// has stalled.
func (c *Core) admitting() bool {
	for i := range c.remotes {
		r := &c.remotes[i]
		if !r.stalled && !slices.Contains(c.committed, r.id) && (r.joinsAt > 0 || slices.Contains(c.maximal, r.id)) {
			return c.heir() != NoLeader
		}
	}
	return false
}

// forgetJoiners stops waiting for the followers that have stalled or may no longer join. They start over.
func (c *Core) forgetJoiners(nowMs int64) {
	for i := range c.remotes {
		r := &c.remotes[i]
		if r.joinsAt > 0 && (c.heir() == NoLeader || r.stalled || !c.mayJoin(r) || c.staysOut(nowMs, r.id)) {
			r.joinsAt = 0
		}
	}
}
