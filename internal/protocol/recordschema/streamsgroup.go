package recordschema

// Types of the streams group records in __consumer_offsets (KIP-1071). Their keys are a ConsumerGroupKey, and
// their values are encoded by AppendConsumerGroupValue. The value of type 20 has the form of that of a
// consumer group.
const (
	StreamsGroupMetadataType       int16 = 17
	StreamsGroupMemberMetadataType int16 = 19
	StreamsGroupTargetMetadataType int16 = 20
	StreamsGroupTargetMemberType   int16 = 21
	StreamsGroupCurrentMemberType  int16 = 22
	StreamsGroupTopologyType       int16 = 23
)

// KeyValue is a setting or a tag.
type KeyValue struct{ Key, Value string }

func walkKeyValue(c *codec, kv *KeyValue) {
	c.string(&kv.Key)
	c.string(&kv.Value)
	c.tags(new([]RawTag))
}

// StreamsGroupMetadataValue has a group's epoch, and what the group was like when that epoch began.
type StreamsGroupMetadataValue struct {
	Epoch        int32
	MetadataHash int64
	// ValidatedTopologyEpoch is the epoch of the topology if all its topics were in order, and -1 otherwise.
	ValidatedTopologyEpoch int32
	AssignmentConfigs      []KeyValue // nil if unknown
	// The epochs of the topologies whose descriptions a plug-in of Apache Kafka has stored or refused
	// (KIP-1331), or -1.
	StoredDescriptionEpoch, FailedDescriptionEpoch int32
	UnknownTags                                    []RawTag
}

func (v *StreamsGroupMetadataValue) walk(c *codec) {
	epoch := func(id uint32, p *int32) tag {
		if c.decode {
			*p = -1
		}
		return tag{id, *p != -1, func() { c.int32(p) }}
	}
	c.int32(&v.Epoch)
	c.int64(&v.MetadataHash)
	c.tags(&v.UnknownTags, epoch(0, &v.ValidatedTopologyEpoch),
		tag{1, v.AssignmentConfigs != nil, func() { array(c, &v.AssignmentConfigs, true, walkKeyValue) }},
		epoch(2, &v.StoredDescriptionEpoch), epoch(3, &v.FailedDescriptionEpoch))
}

// StreamsEndpoint is where a process answers interactive queries.
type StreamsEndpoint struct {
	Host string
	Port uint16
}

// StreamsGroupMemberMetadataValue has what a member has said about itself.
type StreamsGroupMemberMetadataValue struct {
	InstanceID, RackID   *string
	ClientID, ClientHost string
	RebalanceTimeoutMs   int32
	TopologyEpoch        int32
	ProcessID            string
	Endpoint             *StreamsEndpoint
	ClientTags           []KeyValue
	UnknownTags          []RawTag
}

func (v *StreamsGroupMemberMetadataValue) walk(c *codec) {
	c.nullableString(&v.InstanceID)
	c.nullableString(&v.RackID)
	c.string(&v.ClientID)
	c.string(&v.ClientHost)
	c.int32(&v.RebalanceTimeoutMs)
	c.int32(&v.TopologyEpoch)
	c.string(&v.ProcessID)
	present := int8(-1) // a nullable struct begins with this byte
	if v.Endpoint != nil {
		present = 1
	}
	if c.int8(&present); present >= 0 {
		if c.decode {
			v.Endpoint = &StreamsEndpoint{}
		}
		c.string(&v.Endpoint.Host)
		c.uint16(&v.Endpoint.Port)
		c.tags(new([]RawTag))
	}
	array(c, &v.ClientTags, false, walkKeyValue)
	c.tags(&v.UnknownTags)
}

// StreamsTasks is some tasks of a subtopology. For the active tasks of a current assignment, Epochs has the
// epoch in which the member got each. It is nil if unknown.
type StreamsTasks struct {
	Subtopology string
	Partitions  []int32
	Epochs      []int32
}

// StreamsAssignment is the active tasks, the standby tasks and the warm-up tasks, in this order.
type StreamsAssignment [3][]StreamsTasks

func (a *StreamsAssignment) walk(c *codec) {
	for role := range a {
		array(c, &a[role], false, func(c *codec, t *StreamsTasks) {
			c.string(&t.Subtopology)
			c.int32s(&t.Partitions, false)
			c.tags(new([]RawTag), tag{0, t.Epochs != nil, func() { c.int32s(&t.Epochs, true) }})
		})
	}
}

// StreamsGroupTargetMemberValue has the tasks that a member should get.
type StreamsGroupTargetMemberValue struct {
	Tasks       StreamsAssignment
	UnknownTags []RawTag
}

func (v *StreamsGroupTargetMemberValue) walk(c *codec) {
	v.Tasks.walk(c)
	c.tags(&v.UnknownTags)
}

// StreamsGroupCurrentMemberValue has the tasks that a member has now, and its state.
type StreamsGroupCurrentMemberValue struct {
	MemberEpoch, PreviousMemberEpoch int32
	State                            int8 // 1 stable, 2 has tasks to give up, 3 waits for tasks
	Assigned, PendingRevocation      StreamsAssignment
	UnknownTags                      []RawTag
}

func (v *StreamsGroupCurrentMemberValue) walk(c *codec) {
	c.int32(&v.MemberEpoch)
	c.int32(&v.PreviousMemberEpoch)
	c.int8(&v.State)
	v.Assigned.walk(c)
	v.PendingRevocation.walk(c)
	c.tags(&v.UnknownTags)
}

// StreamsGroupTopologyValue has the topics that an application reads and needs.
type StreamsGroupTopologyValue struct {
	Epoch         int32
	Subtopologies []Subtopology
	UnknownTags   []RawTag
}

// Subtopology is a part of an application that runs as one task for each partition of its input.
type Subtopology struct {
	ID                      string
	Sources, SourcePatterns []string
	Changelogs              []StreamsTopic
	RepartitionSinks        []string
	RepartitionSources      []StreamsTopic
	Copartitions            []Copartition
}

// StreamsTopic is an internal topic of an application. A number that is 0 is left to the cluster.
type StreamsTopic struct {
	Name              string
	Partitions        int32
	ReplicationFactor int16
	Configs           []KeyValue
}

// Copartition names topics that need the same number of partitions, by their places in the lists of a Subtopology.
type Copartition struct{ Sources, SourcePatterns, RepartitionSources []int16 }

func (v *StreamsGroupTopologyValue) walk(c *codec) {
	c.int32(&v.Epoch)
	array(c, &v.Subtopologies, false, func(c *codec, s *Subtopology) {
		c.string(&s.ID)
		c.strings(&s.Sources, false)
		c.strings(&s.SourcePatterns, false)
		array(c, &s.Changelogs, false, walkStreamsTopic)
		c.strings(&s.RepartitionSinks, false)
		array(c, &s.RepartitionSources, false, walkStreamsTopic)
		array(c, &s.Copartitions, false, func(c *codec, g *Copartition) {
			array(c, &g.Sources, false, (*codec).int16)
			array(c, &g.SourcePatterns, false, (*codec).int16)
			array(c, &g.RepartitionSources, false, (*codec).int16)
			c.tags(new([]RawTag))
		})
		c.tags(new([]RawTag))
	})
	c.tags(&v.UnknownTags)
}

func walkStreamsTopic(c *codec, t *StreamsTopic) {
	c.string(&t.Name)
	c.int32(&t.Partitions)
	c.int16(&t.ReplicationFactor)
	array(c, &t.Configs, false, walkKeyValue)
	c.tags(new([]RawTag))
}
