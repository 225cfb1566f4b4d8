package partition

import (
	"math"
	"slices"
)

const (
	// A transfer has what the rate gives in portionMs, but at most maxPortionBytes. Other partitions
	// share the disk, and their fsyncs wait for about as long as it takes to write one portion.
	portionMs       = 60
	maxPortionBytes = 256 << 10
	// savedMs is how long an unused throttle saves up. Transfers that come late are larger, so that a
	// long way to the other broker does not lower the rate.
	savedMs = 200
	// maxHoldMs is the longest wait that a throttle asks for. Its rate may have changed by then.
	maxHoldMs = 500
)

// Throttle limits the bytes a second that all its users transfer together. A batch cannot be
// divided, so a transfer may begin whenever nothing is owed, and is paid for afterwards. The zero
// value lets nothing pass.
type Throttle struct {
	rate  int64
	saved float64 // bytes; negative while some are owed
	atMs  int64
}

// SetRate changes the bytes a second. What is owed stays.
func (t *Throttle) SetRate(nowMs, rate int64) {
	t.save(nowMs)
	t.rate = rate
	t.Pay(nowMs, 0)
}

func (t *Throttle) bytesIn(ms float64) float64 { return math.Ceil(float64(t.rate) * ms / 1000) }

func (t *Throttle) save(nowMs int64) {
	if nowMs > t.atMs {
		t.saved += float64(t.rate) * float64(nowMs-t.atMs) / 1000
		t.atMs = nowMs
	}
	t.saved = min(t.saved, t.bytesIn(savedMs))
}

// Allow returns how many bytes the next transfer should have at most. If that is 0, ask again after
// holdMs. freeBytes are on top of the rate (see Credit).
func (t *Throttle) Allow(nowMs, freeBytes int64) (bytes int, holdMs int64) {
	t.save(nowMs)
	have := t.saved + float64(freeBytes)
	switch {
	case have > 0:
		portion := max(t.saved, min(t.bytesIn(portionMs), maxPortionBytes))
		if t.saved == t.bytesIn(savedMs) {
			// The rate goes unused. A portion may be less than a batch, and then only free ones would pass.
			portion = max(portion, float64(freeBytes))
		}
		return int(min(portion+float64(freeBytes), math.MaxInt32)), 0
	case t.rate == 0:
		return 0, maxHoldMs
	}
	return 0, int64(min(-have*1000/float64(t.rate)+1, maxHoldMs))
}

// Pay counts bytes that were transferred. A negative number gives some back.
func (t *Throttle) Pay(nowMs, bytes int64) {
	t.save(nowMs)
	t.saved -= float64(bytes)
	t.save(nowMs)
}

// Credit lets the copy of a log keep up with its producers, however low its rate is: for each offset
// by which the log grows, one offset is copied for free. So the rate goes wholly into closing the
// distance, and the copy ends. It counts offsets because a follower knows no more of its leader's log.
type Credit struct {
	end            int64 // of the log, or 0 before the first look
	free           int64 // offsets
	bytesPerOffset float64
}

// Grown notes where the log ends now.
func (c *Credit) Grown(end int64) {
	if c.end > 0 && end > c.end {
		c.free += end - c.end
	}
	c.end = max(c.end, end)
}

// Bytes estimates how much may be copied for free.
func (c *Credit) Bytes() int64 { return int64(min(float64(c.free)*c.bytesPerOffset, math.MaxInt32)) }

// Spend notes that some offsets were copied, and returns how many of their bytes were free.
func (c *Credit) Spend(offsets, bytes int64) (freeBytes int64) {
	if offsets <= 0 || bytes <= 0 {
		return 0
	}
	free := min(c.free, offsets)
	c.free -= free
	c.bytesPerOffset = float64(bytes) / float64(offsets)
	return int64(float64(free) * c.bytesPerOffset)
}

// Standing says which throttles may apply to a follower.
type Standing struct {
	InSync bool // it is in the ISR, or about to be
	Adding bool // a reassignment adds it
	// Reached is set by a follower that has all committed records it has heard of. Its leader is about to wait for it.
	Reached bool
	// Behind is false if the high watermark may wait for the follower (see advance). Such a follower is
	// never throttled, because every producer with acks=all would be too.
	Behind bool
}

// StandingOf describes a follower of this leader, after ReplicaFetched.
func (c *Core) StandingOf(nowMs int64, id int32) Standing {
	r := c.remote(id)
	if r == nil {
		return Standing{}
	}
	s := Standing{InSync: slices.Contains(c.maximal, id), Adding: slices.Contains(c.adding, id)}
	// One that has all records and is still fsyncing them will count in a moment.
	s.Behind = !s.InSync && !c.caughtUp(r, nowMs) && nowMs-r.syncingMs > c.cfg.LagTimeMaxMs
	return s
}

// OwnStanding describes this follower. It does not know whether its leader waits for it. But the leader
// does so only within the lag limit after the follower had all records, and that includes the committed
// ones.
func (c *Core) OwnStanding(nowMs int64) Standing {
	reached := c.leaderHW != UnknownOffset && c.logEnd >= c.leaderHW
	if reached {
		c.reachedMs = nowMs
	}
	return Standing{
		InSync: c.inISR, Adding: slices.Contains(c.adding, c.cfg.NodeID), Reached: reached,
		Behind: !c.inISR && nowMs-c.reachedMs > c.cfg.LagTimeMaxMs,
	}
}

// LeaderHighWatermark returns what a follower last heard from its leader, or UnknownOffset.
func (c *Core) LeaderHighWatermark() int64 { return c.leaderHW }
