package partition

import "slices"

// doubtsItsLog reports whether a new leader of a tiered partition may lack records that the bucket has: it was elected
// uncleanly, its disk may have lost some, or it has never had a record although there were leaders before it.
func (c *Core) doubtsItsLog(st State, log LogEnds) bool {
	return (st.Recovering || c.mayLackTail) && !st.SoleUploader || st.DoubtsTiered || log.End == 0 && st.LeaderEpoch > 0
}

// noteCrash keeps track of a replica that has stayed in the ISR through a crash. Without ELR the last member does, and
// its election counts as clean, although it may have lost what an earlier leader had fsynced and uploaded. One that has
// left the ISR comes back only by catching up, or by an unclean election.
func (c *Core) noteCrash(st State, log LogEnds) {
	crashed := st.Crashed && !st.Fsynced && log.End > 0
	c.mayLackTail = (c.mayLackTail || crashed) && slices.Contains(st.ISR, c.cfg.NodeID)
}

// BucketRead lets a leader serve that has waited for the bucket. Its log may have begun again at another offset. The
// records below that were committed, so the high watermark passes to it without the followers.
func (c *Core) BucketRead(nowMs int64, log LogEnds) Effects {
	if c.role != RoleLeader || !c.awaitsBucket {
		return c.effects()
	}
	c.awaitsBucket = false
	c.mayLackTail = false
	c.setLog(log)
	c.epochStart = c.logEnd
	c.markerEnd = min(c.markerEnd, c.logEnd)
	c.deleted = c.logStart
	c.clampHighWatermark()
	for i := range c.remotes { // they could not fetch meanwhile
		r := &c.remotes[i]
		r.reset(nowMs, c.logEnd, true, slices.Contains(c.committed, r.id))
	}
	c.advance(nowMs)
	fx := Effects{HighWatermark: c.hw, Advanced: true}
	if c.recovering && c.pending == nil { // otherwise its next start would wait for the store again
		fx.Alter = c.propose(c.committed)
	}
	return fx
}

// hasLocalRecords reports whether the log has records on this disk. Local retention does not tell the core when it has
// deleted the last. That only makes a follower more careful.
func (c *Core) hasLocalRecords() bool { return max(c.logStart, c.localStart) < c.logEnd }
