package partition

import "slices"

// The controller may give a partition to another replica at any time, and a leader that is paused or cut
// off does not hear of that. So a leader gives a final answer only if somebody confirms that it still leads:
// the controller with a Lease, or else the followers that could have replaced it.

const (
	// renewalSlackMs is how late a renewal may be without making the lease shaky.
	renewalSlackMs = 500
	// shakyMs is how long a lease stays shaky after a renewal that came later than that.
	shakyMs = 10_000
)

// LeaseState is what a broker's lease is worth at one moment.
type LeaseState int8

const (
	// LeaseExpired means that other brokers may lead this one's partitions without its knowledge.
	LeaseExpired LeaseState = iota
	// LeaseShaky means that the lease holds, but a renewal is overdue or has lately been. The broker
	// may well be replaced soon.
	LeaseShaky
	// LeaseSteady is the state of a healthy broker.
	LeaseSteady
)

// Lease is the time in which the controller does not fence a broker for its silence. The zero value has expired.
type Lease struct {
	expiresMs    int64
	overdueMs    int64 // when the next renewal is overdue; 0 before the first
	shakyUntilMs int64
}

// Grant is the controller's answer to one heartbeat.
type Grant struct {
	// SentMs is when the heartbeat was sent. The lease counts from then, because the answer may have
	// waited in a socket for any length of time.
	SentMs     int64
	LengthMs   int64
	IntervalMs int64 // between two heartbeats
}

// Renewed returns the lease after a grant. Call it only when the broker has applied all metadata that the
// controller had when it answered: the broker may have been fenced and unfenced since its last heartbeat.
func (l Lease) Renewed(nowMs int64, g Grant) Lease {
	if l.overdueMs != 0 && nowMs >= min(l.overdueMs, l.expiresMs) {
		l.shakyUntilMs = nowMs + shakyMs
	}
	l.expiresMs = max(l.expiresMs, g.SentMs+g.LengthMs)
	l.overdueMs = max(l.overdueMs, g.SentMs+g.IntervalMs+renewalSlackMs)
	return l
}

// State returns what the lease is worth now.
func (l Lease) State(nowMs int64) LeaseState {
	switch {
	case nowMs >= l.expiresMs:
		return LeaseExpired
	case nowMs >= l.overdueMs || nowMs < l.shakyUntilMs:
		return LeaseShaky
	}
	return LeaseSteady
}

// acksAlone reports whether the leader may acknowledge acks=1 before its followers have the record. What they
// lack is lost if the leader is replaced, so a shaky lease is enough only while the high watermark cannot move.
func (v *View) acksAlone(lease LeaseState) bool {
	if v.retiring {
		return false
	}
	return v.Solo || lease == LeaseSteady || lease == LeaseShaky && !v.enoughISR
}

// heir returns the follower that the controller elects if this leader is fenced: the first one in sync.
//
// A lease cannot save a record that was acknowledged just before the leader was paused. In strict durability the
// record is sent to the followers during the leader's fsync, so it costs little to wait for that too. The other
// levels have no fsync that would hide the wait. Nor does acks=1 wait for a follower that has stalled.
func (c *Core) heir() int32 {
	if !c.cfg.Strict || !c.watchesStalls() || c.underMinISR() {
		return NoLeader
	}
	for i := range c.remotes {
		r := &c.remotes[i]
		if !slices.Contains(c.committed, r.id) {
			continue
		}
		if r.stalled {
			return NoLeader
		}
		return r.id
	}
	return NoLeader
}

// Confirmed reports whether this replica leads, and every other replica that the controller could have
// elected in a clean election still follows it. That takes the place of a lease while no controller answers.
func (c *Core) Confirmed(follows func(id int32) bool) bool {
	if c.role != RoleLeader || c.underMinISR() { // replicas outside the ISR may be eligible
		return false
	}
	for _, id := range c.maximal {
		if id != c.cfg.NodeID && !follows(id) {
			return false
		}
	}
	return true
}

// Retire makes a leader refuse appends and stop acknowledging on its own, because the metadata names a
// successor. It goes on serving its followers until it gets its next role, so that the successor can fetch what
// was acknowledged with acks=1.
func (c *Core) Retire() Effects {
	c.retiring = c.role == RoleLeader
	return c.effects()
}

// Copied reports whether a follower has fetched the records below end, as far as this log has them.
func (c *Core) Copied(id int32, end int64) bool {
	r := c.remote(id)
	return r == nil || r.logEnd >= min(end, c.logEnd)
}
