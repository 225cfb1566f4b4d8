package controller

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// A new controller assumes a session for every broker. After a crash of all nodes, the first leader that registers again
// would therefore pass its partitions to a broker that is still down, and that broker would pass them on when it
// registers. The metadata would name as the last leader whoever returns last, although that broker has never led, and
// may lack most.
//
// So such a partition stays without a leader, and the metadata names the broker that really led. A successor is elected
// as soon as this controller has heard from it.

// needsHeardLeader reports whether a change may elect only brokers that have sent this core a heartbeat. That holds if
// the leader has crashed and registers again, and for as long as the partition has no leader after that.
//
// It holds only where the last leader may matter. Replicas that have fsynced everything compare their logs instead (see
// pickRestarted), a leader that has lost its copy is not elected again, and an unclean election must not pass over a
// replica that is in sync.
func (b *change) needsHeardLeader(u leaderUpdate) bool {
	if !b.elr || b.fsynced || b.forgetLastLeader || b.election == electUnclean {
		return false
	}
	if b.part.Leader == recordschema.NoLeader {
		return len(b.part.LastKnownELR) > 0
	}
	return b.part.Leader == u.unclean
}

// acceptOnlyHeard takes the brokers that this core has not heard from out of the election, except for the last leader.
func (b *change) acceptOnlyHeard() {
	acceptable := b.acceptable
	b.acceptable = func(id int32) bool {
		return acceptable(id) && (b.core.progress[id].heard || slices.Contains(b.part.LastKnownELR, id))
	}
}

// noteHeard is for the first heartbeat that this core gets from a broker. Tick then tries the elections that may have
// waited for that broker. Those of a fenced broker come with its unfencing.
func (c *Core) noteHeard(id int32) {
	c.progress[id].heard = true
	if !c.isActive(id) {
		return
	}
	for k := range keys(c.index.leaderless()) {
		if part, ok := c.now().Topics.Partition(k.TopicID, k.Partition); ok && part.HasReplica(id) {
			c.unelected = append(c.unelected, k)
		}
	}
}
