package partition

import "slices"

// strict reports whether only fsynced records count. After the topic has stopped being
// strict, that stays true for as long as the controller may have the partition marked as
// fsynced.
func (c *Core) strict() bool {
	return c.cfg.Strict || c.fsynced || c.pending != nil && c.pending.sent.Fsynced
}

// claimsFsynced reports whether the leader can promise that all committed records are
// fsynced on every replica that may be elected (State.Fsynced).
//
// The setting alone does not prove it: records from before the topic became strict may be
// on no disk. An earlier leader may have committed anything below the start of this epoch,
// so those records must be fsynced too. Below min ISR there may be eligible replicas
// outside the ISR, about which the leader knows nothing. Once the promise is made, the
// rules for the high watermark and for joining the ISR keep it.
func (c *Core) claimsFsynced() bool {
	if !c.cfg.Strict || c.fsynced {
		return c.cfg.Strict
	}
	committed := max(c.hw, c.epochStart)
	if len(c.remotes) == 0 || c.underMinISR() || c.durable < committed {
		return false
	}
	return !slices.ContainsFunc(c.remotes, func(r remote) bool {
		return r.durable < committed && slices.Contains(c.maximal, r.id)
	})
}

func (c *Core) watchesStalls() bool { return c.strict() && c.cfg.StallTimeMaxMs > 0 }

func (c *Core) paces() PaceKeeper {
	if c.cfg.Paces != nil {
		return c.cfg.Paces
	}
	return &c.ownPaces
}

// findStalled marks the followers that have kept records waiting without any progress (see
// Paces.Stalled). Strict durability waits for the slowest disk, so one that hangs must not get
// the whole lag limit. Only records that the leader has fsynced count: if its own disk is as
// slow, removing a follower gains nothing.
func (c *Core) findStalled(nowMs int64) {
	own := c.position()
	for i := range c.remotes {
		r := &c.remotes[i]
		switch {
		case !c.watchesStalls():
			r.moved()
		case max(r.position(true), c.hw) >= own:
			r.awaited = false
		case !r.awaited:
			r.awaited, r.awaitedSinceMs = true, nowMs+c.cfg.TransitMs
		case !r.stalled && nowMs-r.awaitedSinceMs >= c.cfg.StallTimeMaxMs:
			r.stalled = c.paces().Stalled(r.disk(), nowMs, Wait{
				SinceMs: r.awaitedSinceMs, InSync: slices.Contains(c.committed, r.id),
				StallTimeMaxMs: c.cfg.StallTimeMaxMs, LagTimeMaxMs: c.cfg.LagTimeMaxMs,
			})
		}
	}
}

// MarkerAppended notes that the log has a transaction marker below end. Call it before the
// input that reports the append.
//
// A marker is acknowledged only when it is fsynced, whatever the durability. Its coordinator
// then forgets it, so a marker that a power cut took would leave the transaction open for good.
// Without strict durability the leader counts what a follower has fetched. So a follower does not
// fetch on until its markers are fsynced, which also keeps it from joining the ISR without them.
func (c *Core) MarkerAppended(end int64) { c.markerEnd = max(c.markerEnd, end) }

// Held notes that a follower's records below end may be in memory only. Call it before the input that reports the append.
//
// A kill loses such records until they are fsynced. Only a strict follower holds any, but its leader may have stopped being
// strict, and would then count the log end. So the follower's position says that only the durable end counts.
func (c *Core) Held(end int64) { c.heldEnd = end }

func (c *Core) holds() bool { return c.durable < min(c.heldEnd, c.logEnd) }
