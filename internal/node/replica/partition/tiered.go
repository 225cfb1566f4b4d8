package partition

import "slices"

// doubtsItsLog reports whether a new leader of a tiered partition may lack records that the bucket has: it was elected
// uncleanly, or it has never had a record although there were leaders before it.
func doubtsItsLog(st State, log LogEnds) bool {
	return st.Recovering && !st.SoleUploader || log.End == 0 && st.LeaderEpoch > 0
}

// BucketRead lets a leader serve that has waited for the bucket. Its log may have begun again at another offset. The
// records below that were committed, so the high watermark passes to it without the followers.
func (c *Core) BucketRead(nowMs int64, log LogEnds) Effects {
	if c.role != RoleLeader || !c.awaitsBucket {
		return c.effects()
	}
	c.awaitsBucket = false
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
