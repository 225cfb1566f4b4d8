package groupservice

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/share"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

func (n *node) streamsBeat(m *streamsapp.Member) error {
	r, err := streams.NewRequest(m.Heartbeat(), "c", "/h")
	if err != nil {
		return err
	}
	answer, err := n.s.StreamsHeartbeat(n.t.Context(), r)
	if err != nil {
		return err
	}
	return m.Take(answer.StreamsGroupHeartbeatResponse)
}

// wideTopology has 1,000 subtopologies with long ids, which all read the same topics.
func wideTopology(sources ...string) *streamsapp.Topology {
	t := &streamsapp.Topology{}
	for i := range 1000 {
		t.Subtopologies = append(t.Subtopologies, streamsapp.Subtopology{SubtopologyID: fmt.Sprintf("%0200d", i), SourceTopics: sources})
	}
	return t
}

func TestStreamsRecordsThatAreLargerThanABatch(t *testing.T) {
	const members = 6
	topicID, fs := types.UUID{0: 9}, vfs.NewMem()
	in := []recordschema.MetadataRecord{&recordschema.TopicRecord{Name: "in", TopicID: topicID}}
	for p := range int32(members) {
		in = append(in, &recordschema.PartitionRecord{
			PartitionID: p, TopicID: topicID, Replicas: []int32{2}, ISR: []int32{2}, Leader: 2, Directories: []types.UUID{types.UnassignedDir},
		})
	}
	start := func(epoch int32) *node {
		n := startNodeWith(t, fs, epoch, func(o *Options) {
			o.Group.Streams.Of = func(string) streams.GroupConfig {
				return streams.GroupConfig{SessionMs: 3_600_000, AssignmentIntervalMs: 1000}
			}
		}, in...)
		n.fetch("g", "in", 0, false) // waits for the load
		return n
	}
	n := start(0)
	defer func() { n.stop(true) }()

	huge := &streamsapp.Member{Group: "g", ID: "huge", Topology: wideTopology(slices.Repeat([]string{strings.Repeat("t", 240)}, 5)...)}
	if err := n.streamsBeat(huge); !strings.Contains(kerrors.MessageOf(err), "max.message.bytes") {
		t.Errorf("a topology that is larger than a batch: %v", err)
	}
	if _, err := n.s.DescribeStreamsGroup(t.Context(), "g"); kerrors.CodeOf(err) != kerrors.GroupIDNotFound {
		t.Errorf("the group after the refusal: %v", err)
	}

	// Each member gets a task of each subtopology, so the targets take 1.2 MB.
	for i := range members {
		if i == members-1 {
			n.now.Add(1000)
		}
		m := &streamsapp.Member{Group: "g", ID: fmt.Sprint("m", i), Process: fmt.Sprint("p", i), Topology: wideTopology("in")}
		if err := n.streamsBeat(m); err != nil {
			t.Fatalf("member %d: %v", i, err)
		}
	}
	n.stop(true)
	n = start(1)
	d, err := n.s.DescribeStreamsGroup(t.Context(), "g")
	if err != nil || len(d.Members) != members || d.AssignmentEpoch != d.Epoch {
		t.Fatalf("%d members, epoch %d, assignment epoch %d: %v", len(d.Members), d.Epoch, d.AssignmentEpoch, err)
	}
	for _, m := range d.Members {
		if target := m.TargetAssignment.ActiveTasks; len(target) != 1000 {
			t.Errorf("%s shall have tasks of %d subtopologies", m.MemberID, len(target))
		}
	}
}

// crowd is how many members joinCrowd adds. The key of each target has the group's id, so theirs take 1.2 MB.
const crowd = 40

// joinCrowd fills a group with a long id, which it returns. The clock moves on by waitMs before the last member joins.
func (n *node) joinCrowd(waitMs int64, join func(id, member string) error) string {
	n.t.Helper()
	id := strings.Repeat("g", 30_000)
	n.fetch(id, "in", 0, false) // waits for the load
	for i := range crowd {
		if i == crowd-1 {
			n.now.Add(waitMs)
		}
		if err := join(id, fmt.Sprint("m", i)); err != nil {
			n.t.Fatalf("member %d: %v", i, err)
		}
	}
	return id
}

func TestConsumerTargetsThatAreLargerThanABatch(t *testing.T) {
	n := startNodeWith(t, vfs.NewMem(), 0, func(o *Options) {
		o.Group.Consumer.Of = func(string) consumer.GroupConfig {
			return consumer.GroupConfig{SessionMs: 3_600_000, AssignmentIntervalMs: 1000}
		}
	})
	defer n.stop(true)
	id := n.joinCrowd(1000, func(id, member string) error {
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: id, MemberID: member, SubscribedTopicNames: []string{"in"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		if resp := n.s.ConsumerHeartbeat(t.Context(), req, "c", "/h", nil); resp.ErrorCode != 0 {
			return kerrors.Code(resp.ErrorCode)
		}
		return nil
	})
	if d := n.s.DescribeConsumerGroup(t.Context(), id); len(d.Members) != crowd || d.AssignmentEpoch != d.Epoch {
		t.Errorf("%d members, epoch %d, assignment epoch %d", len(d.Members), d.Epoch, d.AssignmentEpoch)
	}
}

func TestShareTargetsThatAreLargerThanABatch(t *testing.T) {
	n := startNodeWith(t, vfs.NewMem(), 0, func(o *Options) {
		o.ShareConfig = func(*image.Image, string) share.GroupConfig {
			// An assignment without partitions has the time 0, so the interval ends just after the clock's start.
			return share.GroupConfig{SessionMs: 3_600_000, AssignmentIntervalMs: 1_000_001}
		}
	})
	defer n.stop(true)
	id := n.joinCrowd(1, func(id, member string) error {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: id, MemberID: member, SubscribedTopicNames: []string{"in"}}
		_, err := n.s.ShareHeartbeat(t.Context(), share.Request{ShareGroupHeartbeatRequest: req})
		return err
	})
	if d, err := n.s.DescribeShareGroup(t.Context(), id); err != nil || len(d.Members) != crowd || d.AssignmentEpoch != d.GroupEpoch {
		t.Errorf("%d members, epoch %d, assignment epoch %d: %v", len(d.Members), d.GroupEpoch, d.AssignmentEpoch, err)
	}
}
