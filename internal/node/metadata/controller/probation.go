package controller

const (
	// maxStrikes keeps the longest silence that fences early below the default session.
	maxStrikes = 2
	// forgiveMs is how long a broker must be on time to lose one strike.
	forgiveMs = 60_000
)

// probation remembers that a broker was taken for dead and was not, as happens again and again to one that is short of
// processors. Each such strike doubles the silence that fences it. While it has any, it is not given its partitions
// back, unless an operator asks for that. A process that starts anew has none.
type probation struct {
	suspected bool // it was fenced without having asked for it, and has not been unfenced since
	strikes   int
	troubleMs int64 // when it was last fenced or late, or lost a strike
}

// noteHeartbeat notes a heartbeat after which the broker is unfenced.
func (p *probation) noteHeartbeat(nowMs int64, late bool) {
	switch {
	case p.suspected:
		*p = probation{strikes: min(p.strikes+1, maxStrikes), troubleMs: nowMs}
	case late:
		p.troubleMs = nowMs
	case p.strikes > 0 && nowMs-p.troubleMs >= forgiveMs:
		p.strikes--
		p.troubleMs = nowMs
	}
}

// onProbation reports whether the controller leaves a broker's partitions with their present leaders.
func (c *Core) onProbation(id int32) bool {
	pr := c.progress[id]
	return pr != nil && pr.probation.strikes > 0
}
