package streamsapp

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	// Topology is the topology in a heartbeat.
	Topology = kmsg.StreamsGroupHeartbeatRequestTopology
	// Subtopology is a part of it.
	Subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
)

// Reading returns a topology without internal topics.
func Reading(sources ...string) *Topology {
	return &Topology{Subtopologies: []Subtopology{{SubtopologyID: "0", SourceTopics: sources}}}
}

// Counting returns a topology that reads source in subtopology 0, and counts in subtopology 1. Its internal
// topics are APP-repartition and APP-changelog.
func Counting(app, source string) *Topology {
	return &Topology{Subtopologies: []Subtopology{
		{SubtopologyID: "0", SourceTopics: []string{source}, RepartitionSinkTopics: []string{app + "-repartition"}},
		{
			SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: app + "-repartition"}},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: app + "-changelog", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}},
		},
	}}
}

// Member is one thread of an application. It takes and gives up tasks as soon as it is told to.
type Member struct {
	Group, ID, Process string
	Instance           *string
	Topology           *Topology
	Endpoint           *kmsg.StreamsGroupHeartbeatRequestUserEndpoint
	Tags               []kmsg.StreamsGroupHeartbeatRequestClientTag

	// What the responses have said.
	Epoch, EndpointEpoch int32
	Active, Standby      []kmsg.TaskIDs
	Status               []kmsg.StreamsGroupHeartbeatResponseStatus
}

// Heartbeat returns the member's next request.
func (m *Member) Heartbeat() *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.InstanceID = 1, m.Group, m.ID, m.Instance
	req.MemberEpoch, req.EndpointInformationEpoch = m.Epoch, m.EndpointEpoch
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = append([]kmsg.TaskIDs{}, m.Active...), append([]kmsg.TaskIDs{}, m.Standby...), []kmsg.TaskIDs{}
	if m.Epoch == 0 {
		req.RebalanceTimeoutMillis, req.Topology, req.ProcessID = 300_000, m.Topology, &m.Process
		req.UserEndpoint, req.ClientTags = m.Endpoint, m.Tags
	}
	return req
}

// Leave gives up all tasks, and returns the request that says so. A static member leaves in order to come back.
func (m *Member) Leave() *kmsg.StreamsGroupHeartbeatRequest {
	m.Epoch, m.Active, m.Standby = -1, nil, nil
	if m.Instance != nil {
		m.Epoch = -2
	}
	req := m.Heartbeat()
	m.Epoch = 0
	return req
}

// Take applies a response, and returns its error. A member that the group has lost gives up all tasks, and joins
// again with its next request.
func (m *Member) Take(resp *kmsg.StreamsGroupHeartbeatResponse) error {
	switch resp.ErrorCode {
	case 0:
		m.Epoch, m.EndpointEpoch, m.Status = max(0, resp.MemberEpoch), resp.EndpointInformationEpoch, resp.Status
		if resp.ActiveTasks != nil {
			m.Active, m.Standby = resp.ActiveTasks, resp.StandbyTasks
		}
		return nil
	case kerr.FencedMemberEpoch.Code, kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code, kerr.GroupIDNotFound.Code:
		m.Epoch, m.Active, m.Standby = 0, nil, nil
	}
	if resp.ErrorMessage != nil {
		return fmt.Errorf("%w: %s", kerr.ErrorForCode(resp.ErrorCode), *resp.ErrorMessage)
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// Names returns tasks as Kafka Streams names them, such as 0_3.
func Names(tasks []kmsg.TaskIDs) (names []string) {
	for _, some := range tasks {
		for _, p := range some.Partitions {
			names = append(names, fmt.Sprintf("%s_%d", some.SubtopologyID, p))
		}
	}
	return names
}
