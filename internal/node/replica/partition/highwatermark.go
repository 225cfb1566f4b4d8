package partition

import "slices"

// LocalAppended records the new end of the leader's log.
func (c *Core) LocalAppended(nowMs, logEnd int64) Effects {
	if logEnd > c.logEnd {
		c.logEnd = logEnd
	}
	c.transfers.refusing = false
	return c.advance(nowMs)
}

// LocalDurable records that the log is durable below offset durable.
func (c *Core) LocalDurable(nowMs, durable int64) Effects {
	if durable > c.durable {
		c.durable = durable
	}
	return c.advance(nowMs)
}

// LogStartMoved records a new log start offset, set by retention or DeleteRecords.
func (c *Core) LogStartMoved(logStart int64) Effects {
	c.logStart = max(c.logStart, logStart)
	return c.raise(min(c.logStart, c.logEnd))
}

// position returns the offset up to which this replica has the log, for the high
// watermark.
func (c *Core) position() int64 {
	if c.strict() {
		return min(c.durable, c.logEnd)
	}
	return c.logEnd
}

// advance raises the leader's high watermark to the smallest position of the replicas
// that count (Partition.maybeIncrementLeaderHW).
//
// A record below the high watermark is acknowledged and visible, so it must survive every
// clean election. The controller elects a member of the ISR that it has stored. But the
// leader does not always know that ISR: after it has sent an AlterPartition, the
// controller may or may not have applied it. So the leader counts the maximal ISR, which
// contains every replica that may be in the stored one:
//   - A replica being added counts from the moment of the proposal. The controller can
//     elect it as soon as it accepts.
//   - A replica being removed counts until the controller confirms. Suppose follower 3 is
//     stuck at offset 40 and the leader proposes to remove it. If the high watermark went
//     on to 100 at once, and the request was lost and the leader died, the controller
//     could elect 3. Acknowledged records 40 to 99 would be gone.
//
// A follower that is caught up but not in the ISR yet counts as well. Otherwise the high
// watermark of a busy partition would always be a little ahead of it, and a follower may
// join only after it has reached the high watermark.
//
// With too few committed in-sync replicas the high watermark does not move at all.
func (c *Core) advance(nowMs int64) Effects {
	if c.role == RoleFollower {
		return c.follow()
	}
	if c.role != RoleLeader || c.underMinISR() {
		return c.effects()
	}
	hw := c.position()
	for i := range c.remotes {
		r := &c.remotes[i]
		if p := r.position(c.strict()); p < hw && (slices.Contains(c.maximal, r.id) || c.joining(r, nowMs)) {
			hw = p
		}
	}
	return c.raise(hw)
}

// joining reports whether a follower outside the ISR is caught up and may enter it.
func (c *Core) joining(r *remote, nowMs int64) bool {
	return c.caughtUp(r, nowMs) && !r.stalled && c.eligible(r) && !c.staysOut(nowMs, r.id)
}

func (c *Core) raise(hw int64) Effects {
	if hw <= c.hw {
		return c.effects()
	}
	c.hw = hw
	return Effects{HighWatermark: hw, Advanced: true}
}
