package partition

import "slices"

// A replica gives way only to replicas that are doing better, and only if those are enough to acknowledge records without
// it. So if all are in the same trouble, nobody moves. It comes back when that no longer holds. There are four troubles:
//
//   - A follower lags, but makes progress. Those that have lately been caught up are doing better.
//   - A follower has stalled (see findStalled). Those that keep up are doing better.
//   - A disk is lastingly slow, and the partition waits for fsyncs. Much faster disks are doing better.
//   - No follower reaches the leader. They are doing better if the leader reaches them.
//
// The controller goes by the same rule for a broker whose disk hangs.
const (
	// betterFactor is how many times as fast a disk must be to be doing better than another.
	betterFactor = 4
	// cutOffAfterMs is how long no follower may fetch anything from a leader. It is below the default of the lag limit, at
	// which the leader would be left alone in the ISR, and long enough for the brokers to have dialed each other.
	cutOffAfterMs = 10_000
)

// Peers tells how the brokers are doing, this one included.
type Peers interface {
	Delay(d Disk) Delay
	Link(broker int32) Link
}

// Delay says how long a disk takes for an fsync. It is zero for one that is not slow.
//
// A replica leaves by what it mostly takes now, against the worst of the others. It comes back by its worst, against what
// they take now. So disks that become slow or recover some seconds apart move nothing.
type Delay struct {
	MostlyMs int64 // in most of the last seconds
	WorstMs  int64 // in some seconds of the last half minute
}

// Link describes the connections between this broker and another.
type Link struct {
	FetchedMs   int64 // until when its last fetch from this one, of any partition, may have waited here
	Unreachable bool  // this one cannot connect to the other
}

// withoutLagging returns the ISR without the followers that have been behind for the lag limit. If the others are not enough,
// those stay that still make progress. On an overloaded cluster they all lag, and without them nothing would be committed.
func (c *Core) withoutLagging(nowMs int64) []int32 {
	lags := func(id int32) bool { return id != c.cfg.NodeID && !c.inSync(id, nowMs) }
	if isr := slices.DeleteFunc(slices.Clone(c.committed), lags); len(isr) >= c.minISR() {
		return isr
	}
	return slices.DeleteFunc(slices.Clone(c.committed), func(id int32) bool {
		r := c.remote(id)
		return lags(id) && (r == nil || nowMs-r.lastProgressMs > c.cfg.LagTimeMaxMs)
	})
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

func (c *Core) delay(id int32) Delay {
	if r := c.remote(id); r != nil {
		return c.cfg.Peers.Delay(r.disk())
	}
	return c.cfg.Peers.Delay(Disk{Broker: id, Dir: c.dir})
}

// isSlow reports whether a replica's disk is lastingly slow, and enough members of isr are doing better.
func (c *Core) isSlow(id int32, isr []int32) bool {
	if c.cfg.Peers == nil || !c.watchesStalls() {
		return false
	}
	isMember := slices.Contains(isr, id)
	own := c.delay(id)
	ownMs := own.WorstMs
	if isMember {
		ownMs = own.MostlyMs
	}
	if ownMs == 0 || ownMs < c.cfg.StallTimeMaxMs/2 {
		return false
	}
	better := 0
	for _, other := range isr {
		theirs := c.delay(other)
		theirsMs := theirs.MostlyMs
		if isMember {
			theirsMs = theirs.WorstMs
		}
		r := c.remote(other)
		isKnown := r == nil || r.brokerEpoch != epochNone && !r.stalled
		if isKnown && theirsMs*betterFactor <= ownMs {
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

// isCutOff reports whether records wait because no follower in the ISR reaches this broker, although it reaches them. A
// leader that may have acknowledged some of those records must stay, because no successor could fetch them. One that needs
// no follower goes on alone.
func (c *Core) isCutOff(nowMs int64) bool {
	if c.cfg.Peers == nil || c.minISR() == 1 || c.hw >= c.logEnd || c.acksOneEnd > c.hw || !c.mayHandOver(nowMs, c.committed) {
		return false
	}
	sinceMs := nowMs - min(cutOffAfterMs, c.cfg.LagTimeMaxMs/2)
	return !slices.ContainsFunc(c.committed, func(id int32) bool {
		r := c.remote(id)
		if r == nil {
			return false
		}
		link := c.cfg.Peers.Link(id)
		return max(link.FetchedMs, r.lastCaughtUpMs) > sinceMs || link.Unreachable
	})
}

// handOverIfCutOff takes two Ticks. From the first on, the leader acknowledges nothing alone. So the second knows all that
// it has acknowledged so.
func (c *Core) handOverIfCutOff(nowMs int64) *AlterPartition {
	wasCutOff := c.cutOff
	c.cutOff = c.isCutOff(nowMs)
	if !wasCutOff || !c.cutOff {
		return nil
	}
	c.propose(c.committed)
	c.pending.sent.CutOff = true
	return c.handOver(nowMs)
}

// mayBeReplacedSoon reports whether the leader has asked for a successor, or is about to.
func (c *Core) mayBeReplacedSoon() bool {
	return c.cutOff || c.pending != nil && c.pending.sent.HandOver
}
