package world

import (
	"time"

	core "github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// unsyncedFor is how long a record may stay in the page cache, by durability. durability.md allows more "if the disk
// falls behind", so only the time counts in which the disk has had nothing to do.
var unsyncedFor = map[string]time.Duration{"strict": 0, "replicated": 1250 * time.Millisecond, "relaxed": 15 * time.Second}

// markerUnsyncedFor is the same for a transaction marker at its leader, whose high watermark does not wait for the fsync.
const markerUnsyncedFor = 250 * time.Millisecond

// owed says which committed records a replica must still have, because it has had them and no fault could take them.
type owed struct {
	below int64
	// durableBelow is what it must have after a power cut, and markedBelow the part of that which a marker demands.
	durableBelow, markedBelow int64
	// recent has the values of below that are not durable yet, the oldest first.
	recent []commitPoint
	// workingSince is the idle time of the disk when the node was last unable to fsync.
	workingSince time.Duration
	// ledBelow is where the log has ended when the replica last led.
	ledBelow int64
}

// commitPoint has what was committed when the disk had a certain idle time.
type commitPoint struct {
	below, markedBelow int64
	idleTime           time.Duration
}

func (o *owed) lower(offset int64) {
	o.below = min(o.below, offset)
	o.durableBelow = min(o.durableBelow, offset)
	o.markedBelow = min(o.markedBelow, offset)
	for i := range o.recent {
		o.recent[i].below = min(o.recent[i].below, offset)
	}
}

// age demands that the records are durable whose time is up.
func (o *owed) age(idleTime, limit time.Duration) {
	isOlder := func(c commitPoint, age time.Duration) bool { return idleTime-max(c.idleTime, o.workingSince) >= age }
	for _, c := range o.recent {
		if isOlder(c, markerUnsyncedFor) {
			o.markedBelow = max(o.markedBelow, min(c.markedBelow, c.below))
		}
	}
	for len(o.recent) > 0 && isOlder(o.recent[0], limit) {
		o.durableBelow = max(o.durableBelow, o.recent[0].below)
		o.recent = o.recent[1:]
	}
	o.durableBelow = max(o.durableBelow, o.markedBelow)
}

// isHeldUp reports whether a node that runs may be unable to finish its work on the disk.
func (n *node) isHeldUp() bool {
	return n.isUp() && (n.process.IsPaused() || n.hasSlowSteps() || n.host.Disk.IsFrozen() || n.host.Disk.Shortage.Err != 0 || n.diskHasFailedWithin(time.Second))
}

func (w *world) updateOwed(p *partition, n *node) {
	r := &p.replicas[n.id]
	o := &r.owed
	idleTime := n.host.Disk.IdleTime()
	if r.Log == nil || r.Log.Dir().IsOffline() || n.isHeldUp() {
		o.workingSince = idleTime
	}
	if !p.state.HasReplica(n.id) {
		o.lower(0)
	}
	if r.Log == nil {
		return
	}
	end := r.Log.LogEndOffset()
	if r.wasLeader || r.View.Role == core.RoleLeader {
		o.ledBelow = end
	}
	isElectable := p.isElectable(n.id)
	mayHaveTruncated := r.Log == r.lastSeen && end < r.end || p.state.Leader >= 0 && p.state.Leader != n.id
	switch {
	case isElectable && r.excuse == nil:
		if p.committed > o.below {
			o.below = p.committed
			o.recent = append(o.recent, commitPoint{p.committed, p.markedBelow, idleTime})
		}
		if p.markedBelow > o.ledBelow { // a follower fsyncs a marker before it fetches on
			o.markedBelow = p.markedBelow
		}
	case !isElectable && mayHaveTruncated && end < o.below:
		o.lower(end)
	}
	o.age(idleTime, p.topic.unsyncedFor)
}

// noteMarker is called with the offsets of a leader. If these have left the last hold, a marker is committed at or above
// the high watermark of that hold. A copy of a compacted or a tiered log need not have that marker.
func (p *partition) noteMarker(r *replica, now hold) {
	if len(p.holds) == 0 || p.topic.isCompacted || r.hasGap {
		return
	}
	last := p.holds[len(p.holds)-1]
	if now.stable > last.stable && now.at > last.at && last.stable > max(p.highestStart, r.Log.LocalStartOffset()) {
		p.markedBelow = max(p.markedBelow, last.at+1)
	}
}

// checkDurable goes by what an electable replica knows to be fsynced. The copies of its disk show whether that is true.
func (w *world) checkDurable(p *partition, n *node) {
	r := &p.replicas[n.id]
	switch durable := r.Log.DurableEndOffset(); {
	case p.topic.isStrict:
	case durable < r.owed.markedBelow:
		w.fail(promise.MarkerIsDurable, "node %d may be elected for %v, and has fsynced only below %d, but a marker at or above %d is committed",
			n.id, p, durable, r.owed.markedBelow-1)
	case durable < r.owed.durableBelow:
		w.fail(promise.LastSecond, "node %d has fsynced %v only below %d, and has had offset %d for %v with an idle disk",
			n.id, p, durable, r.owed.durableBelow-1, p.topic.unsyncedFor)
	}
}
