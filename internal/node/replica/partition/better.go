package partition

import "slices"

// A replica gives way only to replicas that are doing better, and only if those are enough to acknowledge records without
// it. So if all are in the same trouble, nobody moves. It comes back when that no longer holds. There are three troubles:
//
//   - A follower has stalled (see findStalled). Those that keep up are doing better.
//   - A disk is lastingly slow, and the partition waits for fsyncs. Much faster disks are doing better.
//   - No follower reaches the leader. They are doing better if the leader reaches them.
//
// The controller goes by the same rule for a broker whose disk hangs.
const (
	// betterFactor is how many times as fast a disk must be to be doing better than another.
	betterFactor = 4
	// cutOffAfterMs is how long no follower may fetch anything from a leader while records wait. It is below the default of
	// the lag limit, at which the leader would be left alone in the ISR, and long enough for it to have dialed them.
	cutOffAfterMs = 10_000
)

// Peers tells how the brokers are doing, this one included.
type Peers interface {
	// DelayMs returns how long a disk lastingly takes for an fsync, or 0.
	DelayMs(d Disk) int64
	Link(broker int32) Link
}

// Link describes the connections between this broker and another.
type Link struct {
	FetchedMs   int64 // when the other last fetched any partition from this one
	Unreachable bool  // this one cannot connect to the other
}

// withoutStalled returns isr without its stalled followers, if enough others keep up.
func (c *Core) withoutStalled(nowMs int64, isr []int32) []int32 {
	keepingUp := 0
	for _, id := range isr {
		if r := c.remote(id); r == nil || !r.awaited || nowMs-r.awaitedSinceMs < c.cfg.StallTimeMaxMs/2 {
			keepingUp++
		}
	}
	if keepingUp < c.minISR() {
		return isr
	}
	return slices.DeleteFunc(isr, func(id int32) bool {
		r := c.remote(id)
		return r != nil && r.stalled
	})
}

func (c *Core) delayMs(id int32) int64 {
	if r := c.remote(id); r != nil {
		return c.cfg.Peers.DelayMs(r.disk())
	}
	return c.cfg.Peers.DelayMs(Disk{Broker: id, Dir: c.dir})
}

// isSlow reports whether a replica's disk is lastingly slow, and enough members of isr are doing better.
func (c *Core) isSlow(id int32, isr []int32) bool {
	if c.cfg.Peers == nil || !c.watchesStalls() {
		return false
	}
	delayMs := c.delayMs(id)
	if delayMs == 0 || delayMs < c.cfg.StallTimeMaxMs/2 {
		return false
	}
	better := 0
	for _, other := range isr {
		r := c.remote(other)
		isKnown := r == nil || r.brokerEpoch != epochNone && !r.stalled
		if isKnown && c.delayMs(other)*betterFactor <= delayMs {
			better++
		}
	}
	return better >= c.minISR()
}

// withoutSlow returns isr without its slow followers.
func (c *Core) withoutSlow(isr []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(isr), func(id int32) bool { return id != c.cfg.NodeID && c.isSlow(id, isr) })
}

// AckedAloneBelow notes that records below end may have been acknowledged with acks=1. Call it before Tick.
func (c *Core) AckedAloneBelow(end int64) { c.acksOneEnd = end }

// noteWaiting is a step of Tick.
func (c *Core) noteWaiting(nowMs int64) {
	if c.hw >= c.logEnd {
		c.waitingSinceMs = 0
	} else if c.waitingSinceMs == 0 {
		c.waitingSinceMs = nowMs
	}
}

// isCutOff reports whether records wait because no follower in isr reaches this broker, although it reaches them. A leader
// that has acknowledged some of those records must stay, because no successor could fetch them.
func (c *Core) isCutOff(nowMs int64, isr []int32) bool {
	sinceMs := nowMs - min(cutOffAfterMs, c.cfg.LagTimeMaxMs/2)
	if c.cfg.Peers == nil || c.waitingSinceMs == 0 || c.waitingSinceMs > sinceMs || c.acksOneEnd > c.hw {
		return false
	}
	return !slices.ContainsFunc(isr, func(id int32) bool {
		if id == c.cfg.NodeID {
			return false
		}
		link := c.cfg.Peers.Link(id)
		return link.FetchedMs > sinceMs || link.Unreachable
	})
}
