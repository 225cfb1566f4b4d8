package handlers

import (
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func fetchOf(version int16, name string, id types.UUID, partitions ...int32) *kmsg.FetchRequest {
	topic := kmsg.FetchRequestTopic{Topic: name, TopicID: id}
	for i, p := range partitions {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset = p, int64(i)
		topic.Partitions = append(topic.Partitions, part)
	}
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID, req.Topics = version, -1, []kmsg.FetchRequestTopic{topic}
	return req
}

func TestFetchOfUnknownPartitions(t *testing.T) {
	b := testBroker(t)
	for _, tc := range []struct {
		name string
		req  *kmsg.FetchRequest
		want kerrors.Code
	}{
		{"v12 goes by name", fetchOf(12, "t", unknownID, 2), kerrors.None},
		{"v13 goes by id", fetchOf(13, "gone", knownID, 2), kerrors.None},
		{"unknown name", fetchOf(12, "gone", knownID, 0), kerrors.UnknownTopicOrPartition},
		{"unknown id", fetchOf(13, "t", unknownID, 0), kerrors.UnknownTopicID},
		{"partition too high", fetchOf(13, "", knownID, 3), kerrors.UnknownTopicOrPartition},
		{"negative partition", fetchOf(13, "", knownID, -1), kerrors.UnknownTopicOrPartition},
	} {
		session, _ := b.beginFetch(b.d.Image(), inVersion(tc.req.Version), tc.req, &replica.FetchInput{}, false)
		if got := fetchPartition(b.d.Image(), session.Partitions()[0], tc.req.Version).Code; got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestFetchNamesAPartitionTwice(t *testing.T) {
	b := testBroker(t)
	session, _ := b.beginFetch(b.d.Image(), inVersion(13), fetchOf(13, "", knownID, 1, 0, 1), &replica.FetchInput{}, false)
	if got := session.Partitions(); len(got) != 2 || got[0].TP.Partition != 1 || got[0].FetchOffset != 2 {
		t.Errorf("reads %+v, want the last mention at the position of the first", got)
	}
}

func TestFollowersFetchOnlyOnTheInterBrokerListener(t *testing.T) {
	for listener, want := range map[string]kerrors.Code{"TEST": kerrors.UnknownTopicID, "OTHER": kerrors.TopicAuthorizationFailed} {
		b := testBroker(t)
		b.d.Config.InterBrokerListener = listener
		conn := dial(t, b)
		v14, v15 := fetchOf(14, "", unknownID, 0), fetchOf(15, "", unknownID, 0)
		v14.ReplicaID, v15.ReplicaState.ID = 2, 2
		wantCodes(t, testkit.Do(conn, v14, kmsg.NewPtrFetchResponse()).Topics[0].Partitions, want)
		wantCodes(t, testkit.Do(conn, v15, kmsg.NewPtrFetchResponse()).Topics[0].Partitions, want)
	}
}

func TestFetchOfTooManyPartitions(t *testing.T) {
	conn, most := dial(t, testBroker(t)), make([]int32, 3+maxUnknownPartitions)
	resp := testkit.Do(conn, fetchOf(13, "", unknownID, most...), kmsg.NewPtrFetchResponse())
	wantCodes(t, resp.Topics[0].Partitions, kerrors.UnknownTopicID)
	conn.Send(fetchOf(13, "", unknownID, append(most, 0)...))
	conn.WantClosed(time.Minute)
}

// The connection of this test has no idle time, so a minute is the longer one.
func TestFetchWaitsAMinuteAtMostIfTheIdleTimeIsShorter(t *testing.T) {
	b := testBroker(t)
	for _, tc := range []struct{ askedMs, wantMs int32 }{{500, 500}, {60_001, 60_000}, {math.MaxInt32, 60_000}} {
		req := fetchOf(13, "", knownID, 0)
		req.MaxWaitMillis = tc.askedMs
		if got := b.fetchInput(inVersion(13), req).MaxWaitMs; got != tc.wantMs {
			t.Errorf("a fetch that asks for %d ms waits for %d, want %d", tc.askedMs, got, tc.wantMs)
		}
	}
}

func TestTopicIDOfZeroIsUnknown(t *testing.T) {
	conn := dial(t, testBroker(t))
	for version, want := range map[int16]kerrors.Code{12: kerrors.UnknownTopicOrPartition, 13: kerrors.UnknownTopicID} {
		resp := testkit.Do(conn, fetchOf(version, "", types.UUID{}, 0), kmsg.NewPtrFetchResponse())
		wantCodes(t, resp.Topics[0].Partitions, want)
	}
}
