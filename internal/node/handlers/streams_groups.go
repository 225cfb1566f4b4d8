package handlers

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// StreamsGroups is the part of the group coordinator that serves streams groups.
type StreamsGroups interface {
	StreamsHeartbeat(ctx context.Context, r *streams.Request) (streams.Answer, error)
	DescribeStreamsGroup(ctx context.Context, id string) (streams.Description, error)
}

// Permissions for streams groups.
var (
	toStream = needs("Read G; Describe on each T of the topology; for its missing internal topics, Create on T or C",
		onNamed(acl.Read, acl.Group, func(q *kmsg.StreamsGroupHeartbeatRequest) string { return q.Group }))
	toDescribeStreams = needsEach("Describe on G, and on each T of its topology", onEach(acl.Describe,
		func(q *kmsg.StreamsGroupDescribeRequest) *[]string { return &q.Groups }, groupNamed, streamsGroupDescribeError))
	toPushTopology = needs("Read G", onNamed(acl.Read, acl.Group, func(q *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) string { return q.Group }))
)

// descriptionNotStored is the TopologyDescriptionStatus of a broker without a plug-in that stores them (KIP-1331).
const descriptionNotStored = 1

// streamsOff returns an error while streams groups are not served.
func (b *Broker) streamsOff() error {
	switch {
	case !b.d.Config.StreamsGroups.Enabled:
		return kerrors.New(kerrors.UnsupportedVersion, "streams groups are off, because group.coordinator.rebalance.protocols does not name streams")
	case b.d.Image().Features.Level(image.FeatureStreamsVersion) < 1:
		return kerrors.New(kerrors.UnsupportedVersion, "streams groups are off; turn them on with: tidemark cluster features set streams.version=1")
	}
	return nil
}

// streamsGroupHeartbeat answers StreamsGroupHeartbeat (88), versions 0 and 1 (KIP-1071).
//
// Version notes: v1 has the acceptable recovery lag in 64 bits, and may say that client tags are missing.
func (b *Broker) streamsGroupHeartbeat(ctx context.Context, r *network.Request, req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	answer, err := b.streamsBeat(ctx, r, req)
	if err != nil {
		resp := kmsg.NewPtrStreamsGroupHeartbeatResponse()
		resp.ErrorCode, resp.Status = code(err), []streams.Status{}
		if kerrors.CodeOf(err) != kerrors.NotCoordinator { // Kafka sends that one without a message
			resp.ErrorMessage = message(err)
		}
		return resp
	}
	if len(answer.Missing) > 0 {
		b.createForStreams(r, req.Group, answer.Missing)
		b.streamsTopics.explain(req.Group, answer.Status)
	}
	return answer.StreamsGroupHeartbeatResponse
}

func (b *Broker) streamsBeat(ctx context.Context, r *network.Request, req *kmsg.StreamsGroupHeartbeatRequest) (streams.Answer, error) {
	if err := b.streamsOff(); err != nil {
		return streams.Answer{}, err
	}
	checked, err := streams.NewRequest(req, r.Header.ClientID, "/"+r.Conn.RemoteHost())
	if err != nil {
		return streams.Answer{}, err
	}
	if c := topicsDenial(b.dispatcher.caller(r), streams.TopicsOf(req.Topology)); c != kerrors.None {
		return streams.Answer{}, c
	}
	return b.d.StreamsGroups.StreamsHeartbeat(ctx, checked)
}

// streamsGroupDescribe answers StreamsGroupDescribe (89), versions 0 and 1.
//
// Version notes: v1 names the assignor, and can ask for the description of the topology, which we do not store.
func (b *Broker) streamsGroupDescribe(ctx context.Context, r *network.Request, req *kmsg.StreamsGroupDescribeRequest) *kmsg.StreamsGroupDescribeResponse {
	resp, who := kmsg.NewPtrStreamsGroupDescribeResponse(), b.dispatcher.caller(r)
	wantsStatus := apis.HasTag(&req.UnknownTags, groupreport.StreamsStatusTag)
	for _, id := range req.Groups {
		d, err := b.describeStreams(ctx, who, id)
		if err != nil {
			resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: id, ErrorCode: code(err), ErrorMessage: message(err), AuthorizedOperations: noOperations})
			continue
		}
		if d.AuthorizedOperations = noOperations; req.IncludeAuthorizedOperations {
			d.AuthorizedOperations = who.operations(acl.Group.Named(id))
		}
		if req.IncludeTopologyDescription {
			d.TopologyDescriptionStatus = descriptionNotStored
		}
		if wantsStatus {
			b.streamsTopics.explain(id, d.Status)
			var lines []string
			for _, s := range d.Status {
				lines = append(lines, strings.ReplaceAll(s.StatusDetail, "\n", " "))
			}
			d.UnknownTags.Set(groupreport.StreamsStatusTag, []byte(strings.Join(lines, "\n")))
		}
		resp.Groups = append(resp.Groups, d.StreamsGroupDescribeResponseGroup)
	}
	return resp
}

func (b *Broker) describeStreams(ctx context.Context, who caller, id string) (d streams.Description, err error) {
	if err := b.streamsOff(); err != nil {
		return d, err
	}
	if d, err = b.d.StreamsGroups.DescribeStreamsGroup(ctx, id); err != nil || d.Topology == nil {
		return d, err
	}
	var topics []string
	for _, s := range d.Topology.Subtopologies {
		topics = append(append(topics, s.SourceTopics...), s.RepartitionSinkTopics...)
		for _, t := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			topics = append(topics, t.Topic)
		}
	}
	if c := topicsDenial(who, topics); c != kerrors.None {
		return d, kerrors.New(c, "The group uses topics that this client may not describe.")
	}
	return d, nil
}

func streamsGroupDescribeError(req *kmsg.StreamsGroupDescribeRequest, resp *kmsg.StreamsGroupDescribeResponse, c kerrors.Code) {
	for _, id := range req.Groups {
		resp.Groups = append(resp.Groups, kmsg.StreamsGroupDescribeResponseGroup{Group: id, ErrorCode: int16(c), AuthorizedOperations: noOperations})
	}
}

// streamsTopologyDescriptionUpdate answers StreamsGroupTopologyDescriptionUpdate (93), version 0, as Apache Kafka
// does unless its operator adds a Java class that stores descriptions (KIP-1331). No heartbeat asks for one.
func (b *Broker) streamsTopologyDescriptionUpdate(context.Context, *network.Request, *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) *kmsg.StreamsGroupTopologyDescriptionUpdateResponse {
	err := cmp.Or(b.streamsOff(), error(kerrors.New(kerrors.UnsupportedVersion, "The broker has no streams group topology description plugin configured.")))
	return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{ErrorCode: code(err), ErrorMessage: message(err)}
}

// namedByStreams is named for the heartbeat of a streams group, which is costly for each topic and task.
func namedByStreams(req kmsg.Request) (n int) {
	q, ok := req.(*kmsg.StreamsGroupHeartbeatRequest)
	if !ok {
		return 0
	}
	if q.Topology != nil {
		n = sum(q.Topology.Subtopologies, func(s *kmsg.StreamsGroupHeartbeatRequestTopologySubtopology) int {
			return len(s.SourceTopics) + len(s.RepartitionSinkTopics) + len(s.RepartitionSourceTopics) + len(s.StateChangelogTopics)
		})
	}
	for _, list := range [...][]kmsg.TaskIDs{q.ActiveTasks, q.StandbyTasks, q.WarmupTasks} {
		n += sum(list, func(t *kmsg.TaskIDs) int { return len(t.Partitions) })
	}
	return n
}
