package cluster

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Types of groups, as ListGroups returns them.
const (
	Classic  = "classic"
	Consumer = "consumer" // KIP-848
	Streams  = "streams"  // KIP-1071
)

// Description is the state of a group and its members.
type Description struct {
	// Type is empty if there is no group of a known type with the name.
	Type  string
	State string
	// ProtocolType is empty for a classic group that has never had members. It holds the
	// commits of a simple consumer, which may be running although the state is Empty.
	ProtocolType string
	Assignor     string
	// Epoch and AssignmentEpoch are nil for a classic group.
	Epoch, AssignmentEpoch *int32
	Members                []Member
	// Obstacle tells why a streams group that has members does not run.
	Obstacle string
}

// Member is one member of a group.
type Member struct {
	ID       string
	Instance *string // group.instance.id (KIP-345)
	ClientID string
	Host     string // Kafka returns hosts with a leading slash
	Rack     *string
	// Protocol is Classic for a classic member, also in a KIP-848 group. It is "unknown" if the coordinator does not tell.
	Protocol string
	// Epoch is nil in a classic group. It is negative for a static member that has left.
	Epoch      *int32
	Subscribed []string
	Regex      *string
	// Assigned are the partitions that the member has, and Target those that it should have.
	Assigned, Target []Share
}

// Share is some partitions of a topic.
type Share struct {
	Topic      string
	Partitions []int32

	topicID types.UUID
}

// describe describes groups with one coordinator. Each type has a request of its own. That of
// KIP-848 comes first, because the classic one may return such a group as dead (case C034).
func (r *Reader) describe(ctx context.Context, coordinator int32, groups []*Group) {
	groups = slices.Clone(groups)
	for _, ask := range []func(context.Context, int32, []string) (map[string]answer[Description], error){
		r.describeConsumers, r.describeClassic, r.describeStreams, r.describeShares,
	} {
		names := make([]string, len(groups))
		for i, g := range groups {
			names[i] = g.Name
		}
		found, err := ask(ctx, coordinator, names)
		groups = slices.DeleteFunc(groups, func(g *Group) bool {
			got, ok := found[g.Name]
			if err != nil {
				got.err = err
			}
			switch {
			case Unsupported(got.err), errors.Is(got.err, kerr.GroupIDNotFound), got.err == nil && (!ok || got.value.State == "Dead"):
				return false
			case got.err != nil:
				g.DescribeErr = got.err
				return true
			}
			g.Description = got.value
			return g.ProtocolType != ""
		})
		if len(groups) == 0 {
			return
		}
	}
}

func (r *Reader) describeConsumers(ctx context.Context, coordinator int32, names []string) (map[string]answer[Description], error) {
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = names
	resp, err := r.Ask(ctx, coordinator, req)
	if err != nil {
		return nil, err
	}
	shares := func(a kmsg.Assignment) (out []Share) {
		for _, t := range a.TopicPartitions {
			out = append(out, Share{t.Topic, t.Partitions, t.TopicID})
		}
		return out
	}
	found := map[string]answer[Description]{}
	for _, g := range resp.(*kmsg.ConsumerGroupDescribeResponse).Groups {
		d := Description{Type: Consumer, State: g.State, ProtocolType: "consumer", Assignor: g.AssignorName, Epoch: &g.Epoch, AssignmentEpoch: &g.AssignmentEpoch}
		for _, m := range g.Members {
			member := Member{
				ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Rack: m.RackID,
				Protocol: protocolOf(m.MemberType), Epoch: &m.MemberEpoch, Subscribed: m.SubscribedTopics,
				Assigned: shares(m.Assignment), Target: shares(m.TargetAssignment),
			}
			if e := m.SubscribedTopicRegex; e != nil && *e != "" {
				member.Regex = e
			}
			d.Members = append(d.Members, member)
		}
		found[g.Group] = answer[Description]{d, kerr.ErrorForCode(g.ErrorCode)}
	}
	return found, nil
}

// protocolOf names the MemberType of ConsumerGroupDescribe (KIP-1099). Kafka sends none before 4.0.
func protocolOf(memberType int8) string {
	switch memberType {
	case 0:
		return Classic
	case 1:
		return Consumer
	}
	return "unknown"
}

func (r *Reader) describeClassic(ctx context.Context, coordinator int32, names []string) (map[string]answer[Description], error) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = names
	resp, err := r.Ask(ctx, coordinator, req)
	if err != nil {
		return nil, err
	}
	found := map[string]answer[Description]{}
	for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
		d := Description{Type: Classic, State: g.State, ProtocolType: g.ProtocolType, Assignor: g.Protocol}
		for _, m := range g.Members {
			member := Member{ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Protocol: Classic}
			if g.ProtocolType == "consumer" {
				member.decode(m.ProtocolMetadata, m.MemberAssignment)
			}
			d.Members = append(d.Members, member)
		}
		found[g.Group] = answer[Description]{d, kerr.ErrorForCode(g.ErrorCode)}
	}
	return found, nil
}

// decode takes what it can from the bytes of a classic member. They are empty during a rebalance.
func (m *Member) decode(subscription, assignment []byte) {
	var joined kmsg.ConsumerMemberMetadata
	_ = joined.ReadFrom(subscription) // the topics come first; some clients cut the rest short
	m.Subscribed = joined.Topics
	var assigned kmsg.ConsumerMemberAssignment
	_ = assigned.ReadFrom(assignment)
	for _, t := range assigned.Topics {
		if t.Topic != "" {
			m.Assigned = append(m.Assigned, Share{Topic: t.Topic, Partitions: t.Partitions})
		}
	}
}
