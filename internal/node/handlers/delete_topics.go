package handlers

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// deleteTopics forwards the part of a DeleteTopics request that is allowed.
func (b *Broker) deleteTopics(ctx context.Context, r *network.Request, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	return deleteAllowed(b.dispatcher.caller(r), b.d.Image, req, func(allowed *kmsg.DeleteTopicsRequest) kmsg.Response { return b.forward(ctx, r, allowed) })
}

// deleteAllowedTopics deletes those topics of a request that the client may delete.
func (c *Controller) deleteAllowedTopics(ctx context.Context, r *network.Request, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	return deleteAllowed(c.dispatcher.caller(r), c.d.Image, req, func(allowed *kmsg.DeleteTopicsRequest) kmsg.Response { return c.deleteTopics(ctx, r, allowed) })
}

// deleteAllowed calls run with the topics that the client may delete, and answers for the others.
func deleteAllowed(who caller, current func() *image.Image, req *kmsg.DeleteTopicsRequest, run func(*kmsg.DeleteTopicsRequest) kmsg.Response) kmsg.Response {
	if who.mayEverywhere(acl.Delete) {
		return run(req)
	}
	im, allowed, refused := current(), *req, []kmsg.DeleteTopicsResponseTopic(nil)
	refuse := func(name *string, id types.UUID) bool {
		c := kerrors.None
		switch {
		case name != nil && id.IsZero():
			c = deletionByName(who, im, *name)
		case name == nil && !id.IsZero():
			name, c = deletionByID(who, im, id)
		} // the controller refuses an entry with both, or with neither
		if c != kerrors.None {
			refused = append(refused, kmsg.DeleteTopicsResponseTopic{Topic: name, TopicID: id, ErrorCode: int16(c), ErrorMessage: new(c.Description())})
		}
		return c != kerrors.None
	}
	allowed.TopicNames = slices.DeleteFunc(slices.Clone(req.TopicNames), func(name string) bool { return refuse(&name, types.UUID{}) })
	allowed.Topics = slices.DeleteFunc(slices.Clone(req.Topics), func(t kmsg.DeleteTopicsRequestTopic) bool { return refuse(t.Topic, t.TopicID) })
	resp := kmsg.NewPtrDeleteTopicsResponse()
	if len(allowed.TopicNames)+len(allowed.Topics) > 0 {
		resp = run(&allowed).(*kmsg.DeleteTopicsResponse)
	}
	resp.Topics = append(resp.Topics, refused...)
	return resp
}

// deletionByName tells that a topic does not exist only to a client that may describe it.
func deletionByName(who caller, im *image.Image, name string) kerrors.Code {
	topic := acl.Topic.Named(name)
	if who.may(acl.Delete, topic) {
		return who.denial(acl.Describe, topic) // a DENY of Describe counts (ControllerApis.deleteTopics)
	}
	if _, ok := im.Topics.ByName(name); !ok && who.sees(acl.Describe, topic) {
		return kerrors.UnknownTopicOrPartition
	}
	return kerrors.TopicAuthorizationFailed
}

// deletionByID returns the topic's name only to a client that may describe it. It refuses an unknown id
// itself, because the controller may know it by now, and nobody would have asked for its permission.
func deletionByID(who caller, im *image.Image, id types.UUID) (*string, kerrors.Code) {
	t, ok := im.Topics.ByID(id)
	switch {
	case !ok:
		return nil, kerrors.UnknownTopicID
	case who.may(acl.Delete, acl.Topic.Named(t.Name)):
		return nil, kerrors.None
	case who.sees(acl.Describe, acl.Topic.Named(t.Name)):
		return new(t.Name), kerrors.TopicAuthorizationFailed
	}
	return nil, kerrors.TopicAuthorizationFailed
}
