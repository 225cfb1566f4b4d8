package share

import "github.com/tidemark-io/tidemark/internal/node/coordinator"

// queueBytes is for each partition that a group reads: its state at the share coordinator, and at its leader.
const queueBytes = 1024

// Sizes tells the estimated memory of each group.
func (gs *Groups) Sizes(tell func(id string, sizeBytes int)) {
	for id, g := range gs.all.All(latest) {
		sum := coordinator.MembershipBytes + len(id)
		for id, m := range g.members.All(latest) {
			sum += coordinator.MemberBytes + len(id) + coordinator.NamesBytes(m.SubscribedTopicNames)
		}
		for _, queues := range g.queues.All(latest) {
			for _, t := range queues.Initialized {
				sum += queueBytes * len(t.Partitions)
			}
		}
		tell(id, sum)
	}
}

// HasMember reports whether a group has this member.
func (gs *Groups) HasMember(id, member string) bool {
	g, ok := gs.all.Get(id, latest)
	if ok {
		_, ok = g.members.Get(member, latest)
	}
	return ok
}
