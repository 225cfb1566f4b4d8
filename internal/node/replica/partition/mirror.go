package partition

import "slices"

// StartedAgain records that the leader of a mirror has dropped its log, and goes on at a higher offset. No record lies
// below the new log start, so the high watermark passes to it without the followers. They get OFFSET_OUT_OF_RANGE, and
// start again too.
func (c *Core) StartedAgain(nowMs int64, log LogEnds) Effects {
	c.setLog(log)
	c.markerEnd = min(c.markerEnd, c.logEnd)
	c.transfers.refusing = false
	c.clampHighWatermark()
	c.advance(nowMs)
	return Effects{HighWatermark: c.hw, Advanced: true}
}

// Replicated returns the high watermark of a leader, or less while an in-sync follower has not started again. If
// such a follower were elected, the log would end there.
func (c *Core) Replicated() int64 {
	end := c.hw
	for i := range c.remotes {
		r := &c.remotes[i]
		if r.logEnd != UnknownOffset && slices.Contains(c.maximal, r.id) {
			end = min(end, r.logEnd)
		}
	}
	return end
}
