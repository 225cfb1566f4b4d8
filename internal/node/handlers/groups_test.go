package handlers

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// fakeGroups accepts every commit, and answers Fetch with fetched.
type fakeGroups struct {
	Groups
	fetched kmsg.OffsetFetchResponseGroup
}

func (fakeGroups) Commit(_ context.Context, req *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	resp := kmsg.NewPtrOffsetCommitResponse()
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, kmsg.OffsetCommitResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))})
	}
	return resp
}

func (g fakeGroups) Fetch(context.Context, *kmsg.OffsetFetchRequestGroup, bool) kmsg.OffsetFetchResponseGroup {
	return g.fetched
}

func TestCommitOfUnknownPartitions(t *testing.T) {
	b := testBroker(t)
	b.d.Groups = fakeGroups{}
	commit := func(v int16, name string, id types.UUID) []kmsg.OffsetCommitResponseTopicPartition {
		topic := kmsg.OffsetCommitRequestTopic{Topic: name, TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 3}, {Partition: 0}}}
		return b.offsetCommit(t.Context(), inVersion(v), &kmsg.OffsetCommitRequest{Topics: []kmsg.OffsetCommitRequestTopic{topic}}).Topics[0].Partitions
	}
	wantCodes(t, commit(9, "t", types.UUID{}), kerrors.UnknownTopicOrPartition, kerrors.None)
	wantCodes(t, commit(9, "gone", types.UUID{}), kerrors.UnknownTopicOrPartition, kerrors.UnknownTopicOrPartition)
	wantCodes(t, commit(10, "", knownID), kerrors.UnknownTopicOrPartition, kerrors.None)
	wantCodes(t, commit(10, "", unknownID), kerrors.UnknownTopicID, kerrors.UnknownTopicID)
}

// Version 1 has no error code for the group, so its partitions carry it.
func TestOffsetFetchReportsTheErrorOfTheGroup(t *testing.T) {
	b := testBroker(t)
	b.d.Groups = fakeGroups{fetched: kmsg.OffsetFetchResponseGroup{ErrorCode: int16(kerrors.NotCoordinator)}}
	req := &kmsg.OffsetFetchRequest{Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	wantCodes(t, b.offsetFetch(t.Context(), inVersion(1), req).Topics[0].Partitions, kerrors.NotCoordinator)
	if resp := b.offsetFetch(t.Context(), inVersion(2), req); resp.ErrorCode != int16(kerrors.NotCoordinator) || len(resp.Topics) != 0 {
		t.Errorf("v2 answers %+v", resp)
	}
}

func TestOffsetFetchByTopicID(t *testing.T) {
	b := testBroker(t)
	b.d.Groups = fakeGroups{fetched: kmsg.OffsetFetchResponseGroup{Topics: []kmsg.OffsetFetchResponseGroupTopic{{Topic: "gone"}, {Topic: "t"}}}}
	req := &kmsg.OffsetFetchRequestGroup{Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: unknownID, Partitions: []int32{0}}, {TopicID: knownID}}}
	got := b.fetchOffsets(t.Context(), inVersion(10), req, false).Topics
	if len(got) != 2 || got[0].TopicID != knownID || got[1].TopicID != unknownID {
		t.Fatalf("answered %+v, want the known id and then the unknown one", got)
	}
	wantCodes(t, got[1].Partitions, kerrors.UnknownTopicID)
}

func TestSyncGroupMustNameTheProtocol(t *testing.T) {
	resp := testkit.Do(dial(t, testBroker(t)), &kmsg.SyncGroupRequest{Version: 5}, kmsg.NewPtrSyncGroupResponse())
	if got := kerrors.Code(resp.ErrorCode); got != kerrors.InconsistentGroupProtocol {
		t.Errorf("answered %v", got)
	}
}
