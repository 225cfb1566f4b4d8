package handlers

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/groupservice"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

// offsetCommit answers OffsetCommit (8), versions 2 to 10.
//
// Version notes: v2 to v4 have a retention time; v9 allows members of KIP-848; v10 has topic
// ids.
func (b *Broker) offsetCommit(ctx context.Context, r *network.Request, req *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	ctx = sentBy(ctx, r)
	return b.commitKnown(r, req, r.Header.Version >= 10, func(known *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
		if req.Generation >= 0 || req.MemberID != "" { // a member's commit is no reset
			return b.d.Groups.Commit(ctx, known)
		}
		resp := b.d.Groups.Commit(onBehalfOf(ctx, r), known)
		b.dispatcher.auth.changed(r, known, resp)
		return resp
	})
}

func sentBy(ctx context.Context, r *network.Request) context.Context {
	return groupservice.SentBy(ctx, r.Header.ClientID, r.Conn.RemoteHost(), r.Conn.ID())
}

// commitKnown refuses the offsets of partitions that the client may not read or that do not exist, and
// passes the others to commit.
func (b *Broker) commitKnown(r *network.Request, req *kmsg.OffsetCommitRequest, byID bool, commit func(*kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse) *kmsg.OffsetCommitResponse {
	im := b.d.Image()
	resp, topics := kmsg.NewPtrOffsetCommitResponse(), byTopic[kmsg.OffsetCommitResponseTopic]{}
	add := func(name string, id types.UUID, partition int32, c int16) {
		key := name
		if byID {
			key = id.String()
		}
		out := topics.at(&resp.Topics, key)
		out.Topic, out.TopicID = name, id
		p := kmsg.NewOffsetCommitResponseTopicPartition()
		p.Partition, p.ErrorCode = partition, c
		out.Partitions = append(out.Partitions, p)
	}
	known := *req
	known.Topics = nil
	for _, t := range req.Topics {
		topic, err := b.dispatcher.caller(r).resolveTopic(acl.Read, im, byID, t.Topic, t.TopicID)
		kept := kmsg.NewOffsetCommitRequestTopic()
		for _, p := range t.Partitions {
			switch {
			case err != nil:
				add(t.Topic, t.TopicID, p.Partition, code(err))
			case p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				add(t.Topic, t.TopicID, p.Partition, int16(kerrors.UnknownTopicOrPartition))
			default:
				kept.Partitions = append(kept.Partitions, p)
			}
		}
		if len(kept.Partitions) > 0 {
			kept.Topic, kept.TopicID = topic.Name, topic.ID
			known.Topics = append(known.Topics, kept)
		}
	}
	if len(known.Topics) == 0 && len(req.Topics) > 0 {
		return resp
	}
	for _, t := range commit(&known).Topics {
		topic, _ := im.Topics.ByName(t.Topic) // known, because only known topics were passed on
		for _, p := range t.Partitions {
			if byID {
				add("", topic.ID, p.Partition, p.ErrorCode)
			} else {
				add(t.Topic, types.UUID{}, p.Partition, p.ErrorCode)
			}
		}
	}
	return resp
}

// offsetFetch answers OffsetFetch (9), versions 1 to 10. A partition without a commit has
// offset -1, empty metadata and no error.
//
// Version notes: in v2 null topics mean all; v7 can require stable offsets; v8 has several
// groups (KIP-709); v9 allows members of KIP-848; v10 has topic ids.
func (b *Broker) offsetFetch(ctx context.Context, r *network.Request, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	resp := kmsg.NewPtrOffsetFetchResponse()
	if r.Header.Version >= 8 {
		for i := range req.Groups {
			resp.Groups = append(resp.Groups, b.fetchOffsets(ctx, r, &req.Groups[i], req.RequireStable))
		}
		return resp
	}
	g := b.fetchOffsets(ctx, r, groupOfOldFetch(r.Header.Version, req), req.RequireStable)
	fillOldFetch(resp, r.Header.Version, req, g)
	return resp
}

// fetchOffsets returns the offsets of one group, for the topics that the client may describe. From
// version 10 on, it translates between topic ids and the names that the coordinator uses.
func (b *Broker) fetchOffsets(ctx context.Context, r *network.Request, g *kmsg.OffsetFetchRequestGroup, requireStable bool) kmsg.OffsetFetchResponseGroup {
	im, who, byID := b.d.Image(), b.dispatcher.caller(r), r.Header.Version >= 10
	if c := who.denial(acl.Describe, acl.Group.Named(g.Group)); c != kerrors.None {
		return kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: int16(c)}
	}
	known := *g
	var refused []kmsg.OffsetFetchResponseGroupTopic
	if g.Topics != nil {
		known.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range g.Topics {
		topic, err := who.resolveTopic(acl.Describe, im, byID, t.Topic, t.TopicID)
		if err == nil {
			t.Topic = topic.Name
		} else if !errors.Is(err, kerrors.UnknownTopicOrPartition) { // an unknown name merely has no offsets
			refused = append(refused, refusedOffsets(&t, code(err)))
			continue
		}
		known.Topics = append(known.Topics, t)
	}
	resp := b.d.Groups.Fetch(ctx, &known, requireStable)
	if g.Topics == nil {
		all := len(resp.Topics)
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
			return !who.sees(acl.Describe, acl.Topic.Named(t.Topic))
		})
		if len(resp.Topics) == all && apis.HasTag(&g.UnknownTags, groupreport.CommittedSinceTag) {
			resp.UnknownTags.Set(groupreport.CommittedSinceTag, nil) // nothing was left out (docs/formats/wire.md)
		}
	}
	if byID {
		resp.Topics = withTopicIDs(im, resp.Topics)
	}
	if resp.ErrorCode == 0 {
		resp.Topics = append(resp.Topics, refused...)
	}
	return resp
}

func refusedOffsets(t *kmsg.OffsetFetchRequestGroupTopic, errorCode int16) kmsg.OffsetFetchResponseGroupTopic {
	out := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID}
	for _, p := range t.Partitions {
		out.Partitions = append(out.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(""), ErrorCode: errorCode,
		})
	}
	return out
}

// withTopicIDs sets the topic ids of a response. It removes topics that no longer exist,
// because they have no id.
func withTopicIDs(im *image.Image, topics []kmsg.OffsetFetchResponseGroupTopic) []kmsg.OffsetFetchResponseGroupTopic {
	out := topics[:0]
	for _, t := range topics {
		if topic, ok := im.Topics.ByName(t.Topic); ok {
			t.TopicID = topic.ID
			out = append(out, t)
		}
	}
	return out
}

// groupOfOldFetch converts a request of versions 1 to 7 to the form of later versions.
func groupOfOldFetch(version int16, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group, g.MemberEpoch = req.Group, -1
	if req.Topics != nil || version < 2 {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range req.Topics {
		gt := kmsg.NewOffsetFetchRequestGroupTopic()
		gt.Topic, gt.Partitions = t.Topic, t.Partitions
		g.Topics = append(g.Topics, gt)
	}
	return &g
}

// fillOldFetch converts the result of a group to the form of versions 1 to 7. Version 1 has
// no error code for the group, so every partition gets it.
func fillOldFetch(resp *kmsg.OffsetFetchResponse, version int16, req *kmsg.OffsetFetchRequest, g kmsg.OffsetFetchResponseGroup) {
	resp.ErrorCode = g.ErrorCode
	if version < 2 && g.ErrorCode != 0 {
		for _, t := range req.Topics {
			out := kmsg.NewOffsetFetchResponseTopic()
			out.Topic = t.Topic
			for _, p := range t.Partitions {
				op := kmsg.NewOffsetFetchResponseTopicPartition()
				op.Partition, op.Offset, op.Metadata, op.ErrorCode = p, -1, new(""), g.ErrorCode
				out.Partitions = append(out.Partitions, op)
			}
			resp.Topics = append(resp.Topics, out)
		}
		return
	}
	for _, t := range g.Topics {
		out := kmsg.NewOffsetFetchResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			op := kmsg.NewOffsetFetchResponseTopicPartition()
			op.Partition, op.Offset, op.LeaderEpoch = p.Partition, p.Offset, p.LeaderEpoch
			op.Metadata, op.ErrorCode = p.Metadata, p.ErrorCode
			out.Partitions = append(out.Partitions, op)
		}
		resp.Topics = append(resp.Topics, out)
	}
}

// offsetDelete answers OffsetDelete (47), version 0. It refuses partitions that the client may not read or
// that do not exist; the coordinator refuses those of topics that a member is subscribed to.
func (b *Broker) offsetDelete(ctx context.Context, r *network.Request, req *kmsg.OffsetDeleteRequest) *kmsg.OffsetDeleteResponse {
	if req.Group == "" {
		resp := kmsg.NewPtrOffsetDeleteResponse()
		resp.ErrorCode = int16(kerrors.InvalidGroupID)
		return resp
	}
	im := b.d.Image()
	known := *req
	known.Topics = nil
	var unknown []kmsg.OffsetDeleteResponseTopic
	for _, t := range req.Topics {
		topic, err := b.dispatcher.caller(r).resolveTopic(acl.Read, im, false, t.Topic, types.UUID{})
		kept := kmsg.OffsetDeleteRequestTopic{Topic: t.Topic}
		missing := kmsg.OffsetDeleteResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			if err == nil && p.Partition >= 0 && int(p.Partition) < len(topic.Partitions) {
				kept.Partitions = append(kept.Partitions, p)
				continue
			}
			rp := kmsg.NewOffsetDeleteResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, cmp.Or(code(err), int16(kerrors.UnknownTopicOrPartition))
			missing.Partitions = append(missing.Partitions, rp)
		}
		if len(kept.Partitions) > 0 {
			known.Topics = append(known.Topics, kept)
		}
		if len(missing.Partitions) > 0 || len(t.Partitions) == 0 {
			unknown = append(unknown, missing)
		}
	}
	resp := b.d.Groups.DeleteOffsets(ctx, &known)
	if resp.ErrorCode == 0 {
		resp.Topics = append(resp.Topics, unknown...)
	}
	return resp
}
