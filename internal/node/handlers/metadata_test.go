package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestMetadataSelectsTopics(t *testing.T) {
	type topics = []kmsg.MetadataRequestTopic
	b := testBroker(t)
	ask := func(v int16, named topics) []kmsg.MetadataResponseTopic {
		return b.metadata(t.Context(), inVersion(v), &kmsg.MetadataRequest{Topics: named}).Topics
	}
	wantCodes(t, ask(0, topics{}), kerrors.None) // only in v0 does an empty list mean all
	wantCodes(t, ask(1, topics{}))
	wantCodes(t, ask(1, nil), kerrors.None)
	wantCodes(t, ask(11, topics{{Topic: new("t")}, {TopicID: knownID}}), kerrors.InvalidRequest, kerrors.InvalidRequest)
	wantCodes(t, ask(12, topics{{Topic: new("t")}, {TopicID: knownID}}), kerrors.None)
	wantCodes(t, ask(12, topics{{Topic: new("t"), TopicID: unknownID}, {TopicID: unknownID}}), kerrors.UnknownTopicID)
	wantCodes(t, ask(12, topics{{Topic: new("gone")}, {Topic: new("gone")}}), kerrors.UnknownTopicOrPartition)
	wantCodes(t, ask(12, topics{{Topic: new("a b")}}), kerrors.InvalidTopicException)
	wantCodes(t, ask(12, topics{{}}), kerrors.InvalidRequest)
}

func TestMetadataOfUnreachableBrokers(t *testing.T) {
	b := testBroker(t)
	ask := func(v int16) []kmsg.MetadataResponseTopicPartition {
		return b.metadata(t.Context(), inVersion(v), &kmsg.MetadataRequest{}).Topics[0].Partitions
	}
	wantCodes(t, ask(0), kerrors.ReplicaNotAvailable, kerrors.LeaderNotAvailable, kerrors.LeaderNotAvailable)
	wantCodes(t, ask(5), kerrors.None, kerrors.LeaderNotAvailable, kerrors.LeaderNotAvailable)
	wantCodes(t, ask(6), kerrors.None, kerrors.LeaderNotAvailable, kerrors.ListenerNotFound)
}

func TestMetadataAlwaysNamesABroker(t *testing.T) {
	type registrations = []*recordschema.RegisterBrokerRecord
	listener := inVersion(0).Conn.Listener()
	reachable := []recordschema.NodeEndpoint{{Name: listener, Host: "host", Port: 9092}}
	fencedSelf := &recordschema.RegisterBrokerRecord{BrokerID: 1, EndPoints: reachable, Fenced: true}
	for _, c := range []struct {
		name              string
		brokers           registrations
		named, controller int32
		alive             int
	}{
		{"all are fenced", registrations{fencedSelf, {BrokerID: 2, EndPoints: reachable, Fenced: true}}, 1, -1, 0},
		{"the live one lacks the listener", registrations{fencedSelf, {BrokerID: 2}}, 1, -1, 0},
		{"the only one was unregistered", nil, 1, -1, 0},
		{"another is alive", registrations{fencedSelf, {BrokerID: 2, EndPoints: reachable}}, 2, 2, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := image.NewDelta(image.Empty())
			for _, r := range c.brokers {
				if err := d.Replay(r, 0); err != nil {
					t.Fatal(err)
				}
			}
			b, im := testBroker(t), d.Apply(0, 1)
			b.d.Image = func() *image.Image { return im }
			b.d.Endpoints = []types.Endpoint{{Listener: listener, Host: "host", Port: 9092}}
			resp := b.metadata(t.Context(), inVersion(12), &kmsg.MetadataRequest{})
			if got := resp.Brokers; len(got) != 1 || got[0].NodeID != c.named || got[0].Host != "host" || resp.ControllerID != c.controller {
				t.Errorf("brokers %+v and controller %d, want %d and %d", got, resp.ControllerID, c.named, c.controller)
			}
			if got := b.describeCluster(t.Context(), inVersion(2), kmsg.NewPtrDescribeClusterRequest()).Brokers; len(got) != c.alive {
				t.Errorf("DescribeCluster has %+v, want %d live brokers", got, c.alive)
			}
		})
	}
}

func TestDescribeTopicPartitionsInPages(t *testing.T) {
	b := testBroker(t)
	b.d.Config.Requests.MaxPartitionSizeLimit = 2
	req := &kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "u"}, {Topic: "t"}, {Topic: "t"}}}
	for limit, want := range map[int32]int{0: 1, 1: 1, 100: 2} {
		req.ResponsePartitionLimit = limit
		resp := b.describeTopicPartitions(t.Context(), inVersion(0), req)
		if c := resp.NextCursor; len(resp.Topics[0].Partitions) != want || c == nil || c.Topic != "t" || int(c.Partition) != want {
			t.Errorf("limit %d: %+v, then %+v; want %d partitions", limit, resp.Topics, c, want)
		}
	}
	req.ResponsePartitionLimit, req.Cursor = 100, &kmsg.DescribeTopicPartitionsRequestCursor{Topic: "t", Partition: 2}
	wantCodes(t, b.describeTopicPartitions(t.Context(), inVersion(0), req).Topics, kerrors.None, kerrors.UnknownTopicOrPartition)
	req.Topics = req.Topics[:1] // without the cursor's topic
	wantCodes(t, b.describeTopicPartitions(t.Context(), inVersion(0), req).Topics, kerrors.InvalidRequest)
}
