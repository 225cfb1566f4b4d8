package group

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// noOffset is the offset in the response for a partition without a committed one. A
// record can contain it too, with the same meaning (see deletedOffset).
const noOffset int64 = -1

// FetchOffsets answers OffsetFetch for one group, in the form of version 8.
//
// Nil req.Topics ask for all offsets of the group, empty ones for none. The caller must
// set the topic names. FetchOffsets does not return an offset that was committed for an
// earlier topic of the same name. It compares the topic id of the offset with the one in
// the request or, if the request has none, with the present id of the topic.
//
// Without requireStable it reads the state as of committed, the shard's committed offset.
// With requireStable it reads the newest state, and answers UNSTABLE_OFFSET_COMMIT for a
// partition whose offset depends on an open transaction. A request with a member id must
// have the epoch of that member (KIP-848).
//
// If the group of the request has groupreport.CommittedSinceTag, every offset comes with the time
// since which it has been the committed one.
func (s *Shard) FetchOffsets(req *kmsg.OffsetFetchRequestGroup, committed int64, requireStable bool) kmsg.OffsetFetchResponseGroup {
	asOf := committed
	if requireStable {
		asOf = latest
	}
	resp := kmsg.NewOffsetFetchResponseGroup()
	resp.Group = req.Group
	g, _ := s.group(req.Group, asOf)
	if c := s.assignedGroup(req.Group, asOf); c != nil {
		if resp.ErrorCode = int16(c.CheckFetch(req.MemberID, req.MemberEpoch, asOf)); resp.ErrorCode != 0 {
			return resp
		}
	}
	s.sync()
	topicID := s.topicIDs()
	if req.Topics == nil {
		resp.Topics = g.fetchAll(topicID, asOf, requireStable)
		g.addSince(req, resp.Topics, asOf)
		return resp
	}
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewOffsetFetchResponseGroupTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		id := types.UUID(t.TopicID)
		if id.IsZero() {
			id, _ = topicID(t.Topic)
		}
		for _, p := range t.Partitions {
			tp := types.TopicPartition{Topic: t.Topic, Partition: p}
			rt.Partitions = append(rt.Partitions, g.fetch(tp, id, asOf, requireStable))
		}
		resp.Topics = append(resp.Topics, rt)
	}
	g.addSince(req, resp.Topics, asOf)
	return resp
}

// addSince adds groupreport.CommittedSinceTag to the offsets, if the request asks for it.
func (g *groupState) addSince(req *kmsg.OffsetFetchRequestGroup, topics []kmsg.OffsetFetchResponseGroupTopic, asOf int64) {
	if !apis.HasTag(&req.UnknownTags, groupreport.CommittedSinceTag) || g == nil {
		return
	}
	for i := range topics {
		for j := range topics[i].Partitions {
			p := &topics[i].Partitions[j]
			o, ok := g.offsets.Get(types.TopicPartition{Topic: topics[i].Topic, Partition: p.Partition}, asOf)
			if ok && p.Offset != noOffset {
				p.UnknownTags.Set(groupreport.CommittedSinceTag, binary.BigEndian.AppendUint64(nil, uint64(o.SinceMs)))
			}
		}
	}
}

func (g *groupState) fetch(tp types.TopicPartition, id types.UUID, asOf int64, requireStable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = tp.Partition, noOffset, -1, new(string)
	if g == nil {
		return p
	}
	if requireStable {
		if _, open := g.open.Get(tp, asOf); open {
			p.ErrorCode = int16(kerrors.UnstableOffsetCommit)
			return p
		}
	}
	o, ok := g.offsets.Get(tp, asOf)
	if !ok || !o.of(id) {
		return p
	}
	p.Offset, p.LeaderEpoch, *p.Metadata = o.Offset, o.LeaderEpoch, o.Metadata
	return p
}

// fetchAll returns all offsets of the group, sorted by topic and partition.
func (g *groupState) fetchAll(topicID topicIDs, asOf int64, requireStable bool) []kmsg.OffsetFetchResponseGroupTopic {
	if g == nil {
		return nil
	}
	var tps []types.TopicPartition
	for tp, o := range g.offsets.All(asOf) {
		if id, _ := topicID(tp.Topic); o.Offset != noOffset && o.of(id) {
			tps = append(tps, tp)
		}
	}
	slices.SortFunc(tps, comparePartitions)
	var topics []kmsg.OffsetFetchResponseGroupTopic
	for _, tp := range tps {
		if n := len(topics); n == 0 || topics[n-1].Topic != tp.Topic {
			t := kmsg.NewOffsetFetchResponseGroupTopic()
			t.Topic = tp.Topic
			topics = append(topics, t)
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, g.fetch(tp, types.ZeroUUID, asOf, requireStable))
	}
	return topics
}

func comparePartitions(a, b types.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}
