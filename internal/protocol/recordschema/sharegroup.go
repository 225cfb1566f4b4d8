package recordschema

import "github.com/tidemark-io/tidemark/internal/protocol/types"

// Types of the share group records in __consumer_offsets (KIP-932). Their keys are a ConsumerGroupKey, and
// their values are encoded by AppendConsumerGroupValue. The values of types 12 and 13 have the form of those
// of a consumer group.
const (
	ShareGroupMemberMetadataType int16 = 10
	ShareGroupMetadataType       int16 = 11
	ShareGroupTargetMetadataType int16 = 12
	ShareGroupTargetMemberType   int16 = 13
	ShareGroupCurrentMemberType  int16 = 14
	ShareGroupQueuesType         int16 = 15
)

// ShareGroupMetadataValue has a group's epoch, and the hash of its topics at that time.
type ShareGroupMetadataValue struct {
	Epoch        int32
	MetadataHash int64
	UnknownTags  []RawTag
}

func (v *ShareGroupMetadataValue) walk(c *codec) {
	c.int32(&v.Epoch)
	c.int64(&v.MetadataHash)
	c.tags(&v.UnknownTags)
}

// ShareGroupMemberMetadataValue has a member's client and subscription.
type ShareGroupMemberMetadataValue struct {
	RackID               *string
	ClientID, ClientHost string
	SubscribedTopicNames []string
	UnknownTags          []RawTag
}

func (v *ShareGroupMemberMetadataValue) walk(c *codec) {
	c.nullableString(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	c.strings(&v.SubscribedTopicNames, false)
	c.tags(&v.UnknownTags)
}

// ShareGroupCurrentMemberValue has what a member was last told.
type ShareGroupCurrentMemberValue struct {
	MemberEpoch, PreviousMemberEpoch int32
	State                            int8 // always 0, stable
	ConsumerGroupTargetMemberValue
}

func (v *ShareGroupCurrentMemberValue) walk(c *codec) {
	c.int32(&v.MemberEpoch)
	c.int32(&v.PreviousMemberEpoch)
	c.int8(&v.State)
	v.ConsumerGroupTargetMemberValue.walk(c)
}

// QueueTopic is some partitions of a topic.
type QueueTopic struct {
	TopicID    types.UUID
	Name       string
	Partitions []int32
}

// ShareGroupQueuesValue says for which partitions the share coordinator has a state of the group, or may have
// one (ShareGroupStatePartitionMetadataValue). Deleting names whole topics, without partitions.
type ShareGroupQueuesValue struct {
	Initializing, Initialized, Deleting []QueueTopic
	UnknownTags                         []RawTag
}

func (v *ShareGroupQueuesValue) walk(c *codec) {
	topic := func(withPartitions bool) func(*codec, *QueueTopic) {
		return func(c *codec, t *QueueTopic) {
			c.uuid(&t.TopicID)
			if c.string(&t.Name); withPartitions {
				c.int32s(&t.Partitions, false)
			}
			c.tags(new([]RawTag))
		}
	}
	array(c, &v.Initializing, false, topic(true))
	array(c, &v.Initialized, false, topic(true))
	array(c, &v.Deleting, false, topic(false))
	c.tags(&v.UnknownTags)
}
