package share

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Type is the group type and the protocol type in ListGroups.
const Type = "share"

// Describe answers ShareGroupDescribe for a group that exists as of an offset.
func (gs *Groups) Describe(id string, asOf int64) kmsg.ShareGroupDescribeResponseGroup {
	g, _ := gs.all.Get(id, asOf)
	d := kmsg.ShareGroupDescribeResponseGroup{
		GroupID: id, GroupState: gs.State(id, asOf), Assignor: "simple",
		GroupEpoch: valueOf(g.meta, "", asOf).Epoch, AssignmentEpoch: valueOf(g.targetEpoch, "", asOf).AssignmentEpoch,
	}
	for _, member := range g.memberIDs(asOf) {
		m, current := valueOf(g.members, member, asOf), valueOf(g.current, member, asOf)
		out := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: member, RackID: m.RackID, MemberEpoch: current.MemberEpoch, ClientID: m.ClientID, ClientHost: m.ClientHost,
			SubscribedTopicNames: slices.Clone(m.SubscribedTopicNames),
		}
		for _, t := range current.TopicPartitions {
			if name, ok := gs.metadata().Name(t.TopicID); ok {
				out.Assignment.TopicPartitions = append(out.Assignment.TopicPartitions,
					kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: t.TopicID, Topic: name, Partitions: t.Partitions})
			}
		}
		d.Members = append(d.Members, out)
	}
	return d
}

// State returns the state of a group that exists as of an offset.
func (gs *Groups) State(id string, asOf int64) string {
	g, _ := gs.all.Get(id, asOf)
	for range g.members.All(asOf) {
		return "Stable"
	}
	return "Empty"
}
