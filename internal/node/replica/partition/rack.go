package partition

import "slices"

// ReadReplica returns the follower to which this leader sends a consumer at offset (KIP-392): of the
// in-sync ones that are near it and have that offset, the one that is furthest
// (RackAwareReplicaSelector). A follower that has stopped fetching is left out even while it is in
// sync, because it sends its consumers back.
func (c *Core) ReadReplica(nowMs, offset int64, near func(id int32) bool) (int32, bool) {
	var best *remote
	for i := range c.remotes {
		r := &c.remotes[i]
		fit := slices.Contains(c.committed, r.id) && !r.stalled && nowMs-r.lastFetchMs <= c.cfg.LagTimeMaxMs
		if fit && r.logStart <= offset && offset <= r.logEnd && (best == nil || r.logEnd > best.logEnd) && near(r.id) {
			best = r
		}
	}
	if best == nil {
		return NoLeader, false
	}
	return best.id, true
}
