package partition

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
)

// Kafka's lag limit decides who is in sync. Beyond that, a leader works around a replica only if enough others outrank it
// (replicahealth.Rank). Enough is never less than two, so this cannot leave an acknowledged record with a single copy.

// Peers tells how the brokers are doing, this one included.
type Peers interface {
	Health(broker int32) replicahealth.Report
	Link(broker int32) Link
}

// Link describes the connections between this broker and another.
type Link struct {
	FetchedMs   int64 // until when its last fetch from this one, of any partition, may have waited here
	Unreachable bool  // this one cannot connect to the other
	// LostSinceMs is when the other was last heard, if it has fallen silent and is Unreachable. Otherwise it is 0.
	LostSinceMs int64
	// Excused is set if the other's silence may be the fault of this broker. This one has connected to it since its last
	// fetch, or cannot connect to most brokers.
	Excused bool
	// OneWay is set if the other keeps fetching, while this broker has long been unable to connect to any.
	OneWay bool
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

// firstFetchMs is the least time that an in-sync follower has for its first fetch from a new leader.
const firstFetchMs = 2000

// backdateLag counts a follower's lag from when this broker lost contact with it. Otherwise a former leader that is cut off
// would get a whole lag limit on top of the time that it took to replace it.
func (c *Core) backdateLag(nowMs int64, r *remote) {
	if c.cfg.Peers == nil {
		return
	}
	if sinceMs := c.cfg.Peers.Link(r.id).LostSinceMs; sinceMs != 0 {
		r.lastCaughtUpMs = min(r.lastCaughtUpMs, max(sinceMs, nowMs-c.cfg.LagTimeMaxMs+firstFetchMs))
	}
}

// health returns what this leader knows about a replica.
func (c *Core) health(nowMs int64, id int32) replicahealth.Replica {
	h := replicahealth.Replica{ID: id, Dir: c.dir}
	r := c.remote(id)
	if c.cfg.Peers != nil && (r == nil || r.brokerEpoch != epochNone) {
		h.Report = c.cfg.Peers.Health(id)
	}
	h.Report.LimitMs = replicahealth.LimitFor(c.cfg.StallTimeMaxMs)
	if r != nil {
		h.Dir, h.Stalled = r.dir, r.stalled && r.awaited
		if r.awaited {
			h.WaitingMs = max(nowMs-r.awaitedSinceMs, 0)
		}
	}
	return h
}

// rank returns an empty ranking if replica.stall.time.max.ms leaves the ISR to Kafka's rule alone.
func (c *Core) rank(nowMs int64, q replicahealth.Question, ids []int32) replicahealth.Ranking {
	if c.cfg.StallTimeMaxMs == 0 {
		return nil
	}
	replicas := make([]replicahealth.Replica, len(ids))
	for i, id := range ids {
		replicas[i] = c.health(nowMs, id)
	}
	return replicahealth.Rank(replicas, q, c.strict())
}

// canDoWithout reports whether enough replicas outrank one.
func (c *Core) canDoWithout(ranking replicahealth.Ranking, id int32) bool {
	return len(ranking.Of(id).Better) >= replicahealth.Floor(c.minISR())
}

// withoutUnhealthy removes the followers that isr can do without, and reports whether it can do without the leader.
func (c *Core) withoutUnhealthy(nowMs int64, isr []int32) (rest []int32, leaderIsSlow bool) {
	ranking := c.rank(nowMs, replicahealth.ToStay, isr)
	rest = slices.DeleteFunc(isr, func(id int32) bool { return id != c.cfg.NodeID && c.canDoWithout(ranking, id) })
	return rest, c.canDoWithout(ranking, c.cfg.NodeID)
}

// staysOut reports whether a follower outside the ISR would hold it up, and is not needed. The controller would evict one
// with a failed disk again.
func (c *Core) staysOut(nowMs int64, id int32) bool {
	h := c.health(nowMs, id)
	failure := h.Report.Failure(h.Dir)
	if failure == replicahealth.HungDisk || failure == replicahealth.FullDisk && !c.underMinISR() {
		return true
	}
	return c.canDoWithout(c.rank(nowMs, replicahealth.ToJoin, append(slices.Clip(c.committed), id)), id)
}
