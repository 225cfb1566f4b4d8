package partition

import "slices"

// StillFetching notes that a follower's fetch session was in use at atMs. A leader does not look at
// the partitions of a session in which nothing happens, so this stands for the fetches that it has not
// reported. Call it before the input that reports an append. A follower outside the ISR is never Settled, so all
// its fetches are reported.
func (c *Core) StillFetching(id int32, atMs int64) {
	if r := c.remote(id); r != nil && r.position(c.strict()) == c.logEnd && slices.Contains(c.maximal, id) {
		r.lastCaughtUpMs, r.lastFetchMs = max(r.lastCaughtUpMs, atMs), max(r.lastFetchMs, atMs)
	}
}

// Settled reports whether it would change nothing if a follower repeated its last fetch.
func (c *Core) Settled(id int32) bool {
	r := c.remote(id)
	return r != nil && r.logEnd == c.logEnd && slices.Contains(c.committed, id)
}

// Idle reports whether Tick will do nothing until there is another input. Ask right after a Tick.
func (c *Core) Idle(nowMs int64) bool {
	if c.role != RoleLeader {
		return true
	}
	if c.pending != nil || c.transfers.refusing || c.transfers.unreachable || c.position() < c.logEnd {
		return false
	}
	for i := range c.remotes {
		r := &c.remotes[i]
		if r.position(c.strict()) != c.logEnd && (slices.Contains(c.maximal, r.id) || c.caughtUp(r, nowMs)) {
			return false
		}
	}
	return true
}
