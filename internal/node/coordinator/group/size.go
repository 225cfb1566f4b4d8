package group

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// offsetBytes is the measured memory of a committed offset, without its texts.
	offsetBytes = 170
	// pendingOffsetBytes is that of an offset in an open transaction.
	pendingOffsetBytes = 480
	// classicBytes is that of a classic group without its members.
	classicBytes = 1024
	// largeMemberBytes is more than nearly every member needs.
	largeMemberBytes = 16 << 10
	// metadataSlackBytes is how much longer the metadata of an offset may get without counting as growth. That of Kafka
	// Streams and Connect varies, and a consumer that runs must be able to commit.
	metadataSlackBytes = 256
)

// Sizes tells the estimated memory of each group.
func (s *Shard) Sizes(tell func(id string, sizeBytes int)) {
	s.shares.Sizes(tell)
	for id, g := range s.groups.All(latest) {
		tell(id, len(id)+g.sizeBytes()+s.liveBytes(id))
	}
	for id := range s.live {
		if _, isStored := s.group(id, latest); !isStored {
			tell(id, s.liveBytes(id))
		}
	}
}

func (s *Shard) liveBytes(id string) int {
	c := s.live[id]
	if c == nil {
		return 0
	}
	return classicBytes + len(id) + c.SizeBytes()
}

func (g *groupState) sizeBytes() int {
	sum := coordinator.GroupBytes
	for _, producers := range g.open.All(latest) {
		sum += pendingOffsetBytes * len(producers)
	}
	for tp, o := range g.offsets.All(latest) {
		sum += offsetBytes + len(tp.Topic) + len(o.Metadata)
	}
	for _, stored := range g.classic.All(latest) {
		for i := range stored.Members {
			sum += len(stored.Members[i].Subscription) + len(stored.Members[i].Assignment)
		}
	}
	if g.consumer != nil {
		sum += g.consumer.SizeBytes()
	}
	if g.streams != nil {
		sum += g.streams.SizeBytes()
	}
	return sum
}

// Joiner is a member that asks to join a group of any kind. It has no size if the request is no join.
type Joiner struct {
	Group     string
	memberID  string
	instance  *string
	sizeBytes int
}

// NextJoiner stands for whoever joins a group next.
func NextJoiner(group string) Joiner { return Joiner{Group: group, sizeBytes: largeMemberBytes} }

// ClassicJoiner returns the sender of a JoinGroup.
func ClassicJoiner(req *kmsg.JoinGroupRequest) Joiner {
	j := Joiner{req.Group, req.MemberID, req.InstanceID, coordinator.MemberBytes}
	for _, p := range req.Protocols {
		j.sizeBytes += 2 * len(p.Metadata) // it is also in the group's record
	}
	return j
}

// ConsumerJoiner returns the sender of a ConsumerGroupHeartbeat.
func ConsumerJoiner(req *kmsg.ConsumerGroupHeartbeatRequest) Joiner {
	if req.MemberEpoch != consumer.JoinEpoch {
		return Joiner{}
	}
	return Joiner{req.Group, req.MemberID, req.InstanceID, coordinator.MemberBytes + coordinator.NamesBytes(req.SubscribedTopicNames)}
}

// ShareJoiner returns the sender of a ShareGroupHeartbeat.
func ShareJoiner(r share.Request) Joiner {
	if r.MemberEpoch != consumer.JoinEpoch {
		return Joiner{}
	}
	return Joiner{r.GroupID, r.MemberID, nil, coordinator.MemberBytes + coordinator.NamesBytes(r.SubscribedTopicNames)}
}

// StreamsJoiner returns the sender of a StreamsGroupHeartbeat.
func StreamsJoiner(r *streams.Request) Joiner {
	if !r.Joins() {
		return Joiner{}
	}
	return Joiner{r.Group, r.MemberID, r.InstanceID, coordinator.MemberBytes}
}

// GrowthOfJoin returns what a join would add. A member that joins again, or in the place of its instance, adds nothing.
func (s *Shard) GrowthOfJoin(now coordinator.Now, j Joiner) coordinator.Growth {
	switch {
	case j.sizeBytes == 0 || s.hasMember(now, j):
		return coordinator.Growth{}
	case !s.hasGroup(j.Group):
		return newGroupOf(j.Group, coordinator.MembershipBytes+j.sizeBytes)
	}
	return coordinator.Growth{SizeBytes: int64(j.sizeBytes), What: "a new member of a group"}
}

// GrowthOfCommit returns what a commit would add. Offsets that replace others add nothing.
func (s *Shard) GrowthOfCommit(req *kmsg.OffsetCommitRequest) coordinator.Growth {
	g, _ := s.group(req.Group, latest)
	sum := 0
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			sum += g.growthOfOffset(types.TopicPartition{Topic: t.Topic, Partition: p.Partition}, p.Metadata)
		}
	}
	if !s.hasGroup(req.Group) {
		return newGroupOf(req.Group, sum)
	}
	return coordinator.Growth{SizeBytes: int64(sum), What: "the offsets of more partitions"}
}

// growthOfOffset accepts a nil g.
func (g *groupState) growthOfOffset(tp types.TopicPartition, metadata *string) int {
	metadataBytes := 0
	if metadata != nil {
		metadataBytes = len(*metadata)
	}
	if g != nil {
		if old, ok := g.offsets.Get(tp, latest); ok {
			return max(metadataBytes-len(old.Metadata)-metadataSlackBytes, 0)
		}
	}
	return offsetBytes + len(tp.Topic) + metadataBytes
}

func newGroupOf(id string, contentBytes int) coordinator.Growth {
	return coordinator.Growth{SizeBytes: int64(coordinator.GroupBytes + len(id) + contentBytes), IsNew: true, What: "a new group"}
}

func (s *Shard) hasGroup(id string) bool {
	_, stored := s.group(id, latest)
	return stored || s.live[id] != nil || s.shares.Has(id, latest)
}

func (s *Shard) hasMember(now coordinator.Now, j Joiner) (has bool) {
	if g := s.consumerGroup(j.Group, latest); g != nil {
		if _, has = g.Member(j.memberID, latest); !has && j.instance != nil {
			_, has = g.StaticMember(*j.instance)
		}
		return has
	}
	if g := s.streamsGroup(j.Group, latest); g != nil {
		return g.HasMember(j.memberID, j.instance)
	}
	if g := s.classicGroup(now, j.Group); g != nil {
		if _, has = g.Member(j.memberID); !has && j.instance != nil {
			_, has = g.StaticMember(*j.instance)
		}
		return has
	}
	return s.shares.HasMember(j.Group, j.memberID)
}
