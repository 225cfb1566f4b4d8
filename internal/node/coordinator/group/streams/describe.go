package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Description is the answer to StreamsGroupDescribe, and what the members are told in each heartbeat.
type Description struct {
	kmsg.StreamsGroupDescribeResponseGroup
	Status []Status
}

// Describe describes the group as of an offset.
func (g *Group) Describe(asOf int64) Description {
	d, s := Description{StreamsGroupDescribeResponseGroup: kmsg.NewStreamsGroupDescribeResponseGroup()}, g.soft()
	d.Group, d.State, d.AssignorName = g.id, g.StateName(asOf), new(Assignor)
	d.Epoch, d.AssignmentEpoch = g.Epoch(asOf), g.targetAt(asOf).AssignmentEpoch
	var p planned
	if t, ok := g.topology.Get("", asOf); ok {
		p = g.planToDescribe(t, s)
		d.Topology = describeTopology(t, p.plan)
	}
	for _, m := range g.sortedMembers(asOf) {
		target, _ := g.targets.Get(m.id, asOf)
		d.Members = append(d.Members, describeMember(&m, target, cmp.Or(s.members[m.id], &softMember{})))
	}
	if len(d.Members) > 0 {
		d.Status = s.lasting(p.plan)
	}
	return d
}

// planToDescribe returns the plan for t, or none if t cannot run. It keeps it for the next time, because the
// heartbeats make none while the group is empty.
func (g *Group) planToDescribe(t *topology, s *soft) planned {
	last := s.planned
	if s.described.topology == t && (last.topology != t || last.version < s.described.version) {
		last = s.described
	}
	p, err := g.env.plan(t, last)
	if err != nil {
		return planned{}
	}
	if s.described = p; g.Known(latest) { // else its deletion is under way, and nobody would forget it again
		g.keep(s)
	}
	return p
}

// describeTopology gives the internal topics their sizes if the application can run.
func describeTopology(t *topology, p *plan) *kmsg.StreamsGroupDescribeResponseGroupTopology {
	topics := func(list []rs.StreamsTopic) []kmsg.TopicInfo {
		out := convert(list, func(topic rs.StreamsTopic) kmsg.TopicInfo {
			if p != nil && p.obstacle == nil {
				topic.Partitions = p.sizes[topic.Name]
			}
			configs := convert(topic.Configs, func(c rs.KeyValue) kmsg.TopicInfoConfig { return kmsg.TopicInfoConfig{Key: c.Key, Value: c.Value} })
			return kmsg.TopicInfo{Topic: topic.Name, NumPartitions: topic.Partitions, ReplicationFactor: topic.ReplicationFactor, Configs: configs}
		})
		slices.SortFunc(out, func(a, b kmsg.TopicInfo) int { return cmp.Compare(a.Topic, b.Topic) })
		return out
	}
	// A null list would say that the group has no topology yet.
	out := &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.Epoch, Subtopologies: []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{}}
	for _, s := range t.byID() {
		out.Subtopologies = append(out.Subtopologies, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: s.ID, SourceTopics: sortedSet(s.Sources), RepartitionSinkTopics: sortedSet(s.RepartitionSinks),
			StateChangelogTopics: topics(s.Changelogs), RepartitionSourceTopics: topics(s.RepartitionSources),
		})
	}
	return out
}

func describeMember(m *member, target tasks, s *softMember) kmsg.StreamsGroupDescribeResponseGroupMember {
	offsets := func(of map[task]int64) []kmsg.TaskOffset {
		return convert(slices.SortedFunc(maps.Keys(of), compareTasks), func(t task) kmsg.TaskOffset {
			return kmsg.TaskOffset{SubtopologyID: t.subtopology, Partition: t.partition, Offset: of[t]}
		})
	}
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.id, MemberEpoch: m.epoch, InstanceID: m.InstanceID, RackID: m.RackID, ClientID: m.ClientID, ClientHost: m.ClientHost,
		TopologyEpoch: m.TopologyEpoch, ProcessID: m.ProcessID, TaskOffsets: offsets(s.offsets), TaskEndOffsets: offsets(s.endOffsets),
		Assignment: m.assigned.sent(), TargetAssignment: target.sent(),
	}
	if m.Endpoint != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
	}
	for _, t := range m.ClientTags {
		out.ClientTags = append(out.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: t.Key, Value: t.Value})
	}
	return out
}

// ClientOf returns the client.id and the host of a member.
func (g *Group) ClientOf(memberID string) (id, host string, isMember bool) {
	m, ok := g.members.Get(memberID, latest)
	return m.ClientID, m.ClientHost, ok
}
