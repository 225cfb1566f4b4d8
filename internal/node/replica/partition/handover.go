package partition

import "slices"

const (
	// handOverAfterMs is how long a leader's appends must fail until it asks for another leader.
	handOverAfterMs = 1000
	// restMs is how long it then does not fetch. It has all records, so it would be back in the ISR
	// before the producers have found the new leader, and their first record would wait for it.
	restMs = 5000
)

// refusals are appends that the leader's disk did not take.
type refusals struct {
	open    bool // no append has succeeded since
	sinceMs int64
	// notBeforeMs spaces out the requests to hand over. If all disks are full, no record is
	// written, so each former leader is soon in sync again and could be the next one.
	notBeforeMs int64
	restUntilMs int64
}

// AppendRefused notes that an append failed for lack of space or descriptors. Unless one succeeds
// soon, Tick asks the controller to let another replica lead.
func (c *Core) AppendRefused(nowMs int64) Effects {
	if c.role == RoleLeader && !c.refusals.open {
		c.refusals.open, c.refusals.sinceMs = true, nowMs
	}
	return c.effects()
}

// wantsHandOver reports whether the leader cannot append or is slow, and the other members of isr are enough
// to go on without it.
func (c *Core) wantsHandOver(nowMs int64, isr []int32) bool {
	r := &c.refusals
	cannotAppend := r.open && nowMs >= r.sinceMs+handOverAfterMs
	return c.mayHandOver(nowMs, isr) && (cannotAppend || c.isSlow(c.cfg.NodeID, isr))
}

func (c *Core) mayHandOver(nowMs int64, isr []int32) bool {
	return nowMs >= c.refusals.notBeforeMs && len(isr) > c.minISR()
}

// handOver makes the pending proposal ask for another leader, and returns it.
func (c *Core) handOver(nowMs int64) *AlterPartition {
	c.pending.sent.HandOver = true
	c.refusals = refusals{notBeforeMs: nowMs + c.cfg.LagTimeMaxMs, restUntilMs: nowMs + restMs}
	return new(c.pending.sent)
}

// CannotMend notes that the leader of leaderEpoch has no room to fill its gap. It hands over if whoever may succeed it is
// among the whole replicas, and those are enough to go on without it.
func (c *Core) CannotMend(nowMs int64, leaderEpoch int32, whole []int32) Effects {
	fx := c.effects()
	leads := c.role == RoleLeader && c.leaderEpoch == leaderEpoch
	mayPropose := c.pending == nil && !c.awaitsBucket && nowMs >= c.refusals.notBeforeMs
	mayLack := func(id int32) bool { return id != c.cfg.NodeID && !slices.Contains(whole, id) }
	if !leads || !mayPropose || len(c.committed) <= c.minISR() || slices.ContainsFunc(c.committed, mayLack) {
		return fx
	}
	fx.Alter = c.propose(c.committed)
	fx.Alter.HandOver, c.pending.sent.HandOver = true, true
	c.refusals.notBeforeMs = nowMs + c.cfg.LagTimeMaxMs
	return fx
}

// RestMs returns how long a follower that has just handed over should wait before it fetches.
func (c *Core) RestMs(nowMs int64) int64 { return max(0, c.refusals.restUntilMs-nowMs) }
