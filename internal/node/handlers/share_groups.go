package handlers

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// ShareGroups is the part of the group coordinator that serves share groups.
type ShareGroups interface {
	ShareHeartbeat(ctx context.Context, r share.Request) (*kmsg.ShareGroupHeartbeatResponse, error)
	DescribeShareGroup(ctx context.Context, id string) (kmsg.ShareGroupDescribeResponseGroup, error)
	QueuesOf(ctx context.Context, id string) ([]recordschema.QueueTopic, error)
	ResetQueues(ctx context.Context, id string, topics []recordschema.QueueTopic, starts map[types.PartitionKey]int64) error
	DeleteQueues(ctx context.Context, id string, names []string) (had []string, err error)
}

// Permissions for share groups.
var (
	toShare = needs("Read G; Describe T", onNamed(acl.Read, acl.Group, func(q *kmsg.ShareGroupHeartbeatRequest) string { return q.GroupID }),
		demandOf(func(who caller, q *kmsg.ShareGroupHeartbeatRequest) kerrors.Code {
			return subscriptionDenial(who, &kmsg.ConsumerGroupHeartbeatRequest{SubscribedTopicNames: q.SubscribedTopicNames})
		}))
	toDescribeShares = needsEach(toDescribeConsumers.words, onEach(acl.Describe,
		func(q *kmsg.ShareGroupDescribeRequest) *[]string { return &q.GroupIDs }, groupNamed, shareGroupDescribeError))
)

// shareGroupHeartbeat answers ShareGroupHeartbeat (76), version 1.
func (b *Broker) shareGroupHeartbeat(ctx context.Context, r *network.Request, req *kmsg.ShareGroupHeartbeatRequest) *kmsg.ShareGroupHeartbeatResponse {
	var resp *kmsg.ShareGroupHeartbeatResponse
	err := b.sharesOff()
	if err == nil {
		resp, err = b.d.ShareGroups.ShareHeartbeat(ctx, share.Request{ShareGroupHeartbeatRequest: req, ClientID: r.Header.ClientID, ClientHost: "/" + r.Conn.RemoteHost()})
	}
	if err != nil {
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: code(err), ErrorMessage: message(err)}
	}
	return resp
}

// shareGroupDescribe answers ShareGroupDescribe (77), version 1.
func (b *Broker) shareGroupDescribe(ctx context.Context, r *network.Request, req *kmsg.ShareGroupDescribeRequest) *kmsg.ShareGroupDescribeResponse {
	resp, who := kmsg.NewPtrShareGroupDescribeResponse(), b.dispatcher.caller(r)
	for _, id := range req.GroupIDs {
		var d kmsg.ShareGroupDescribeResponseGroup
		err := b.sharesOff()
		if err == nil {
			d, err = b.d.ShareGroups.DescribeShareGroup(ctx, id)
		}
		if err == nil && !mayDescribeShared(who, d.Members) {
			err = kerrors.New(kerrors.TopicAuthorizationFailed, "The group reads topics that this client may not describe.")
		}
		if d.AuthorizedOperations = noOperations; err != nil {
			d = kmsg.ShareGroupDescribeResponseGroup{GroupID: id, ErrorCode: code(err), ErrorMessage: message(err), AuthorizedOperations: noOperations}
		} else if req.IncludeAuthorizedOperations {
			d.AuthorizedOperations = who.operations(acl.Group.Named(id))
		}
		resp.Groups = append(resp.Groups, d)
	}
	return resp
}

func mayDescribeShared(who caller, members []kmsg.ShareGroupDescribeResponseGroupMember) bool {
	asked := map[string]bool{}
	for _, m := range members {
		for _, t := range m.Assignment.TopicPartitions {
			if !asked[t.Topic] && !who.may(acl.Describe, acl.Topic.Named(t.Topic)) {
				return false
			}
			asked[t.Topic] = true
		}
	}
	return true
}

func shareGroupDescribeError(req *kmsg.ShareGroupDescribeRequest, resp *kmsg.ShareGroupDescribeResponse, c kerrors.Code) {
	for _, id := range req.GroupIDs {
		resp.Groups = append(resp.Groups, kmsg.ShareGroupDescribeResponseGroup{GroupID: id, ErrorCode: int16(c), AuthorizedOperations: noOperations})
	}
}
