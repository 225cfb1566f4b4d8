package group

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/streams"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// playStreamsGroup is what Apache Kafka 4.4.0 was asked when it wrote testdata/kafka-4.4.0/streams.log. The group
// was deleted afterwards. Its topics existed with two partitions, it had one standby, and nothing was delayed.
func playStreamsGroup(send func(*kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse) {
	topology := streamsapp.Counting("g", "in")
	topology.Subtopologies[1].CopartitionGroups = []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{RepartitionSourceTopics: []int16{0}}}
	a := &streamsapp.Member{Group: "g", ID: "a", Process: "one", Topology: topology}
	b := &streamsapp.Member{
		Group: "g", ID: "b", Process: "two", Topology: topology, Instance: new("static"),
		Endpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "b", Port: 40_000},
		Tags:     []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "x"}, {Key: "host", Value: "y"}},
	}
	for _, m := range []*streamsapp.Member{a, b, a, a, b, a, b} {
		m.Take(send(m.Heartbeat()))
	}
	send(b.Leave())
	b.ID = "c"
	b.Take(send(b.Heartbeat()))
	send(a.Leave())
	b.Take(send(b.Heartbeat()))
	b.Instance = nil
	send(b.Leave())
}

// kafkasTopics are the topics that Kafka had then. Their ids go into the group's hash.
type kafkasTopics struct{ consumer.NoMetadata }

func (kafkasTopics) Topic(name string) (assignor.Topic, bool) {
	id, err := types.ParseUUID(map[string]string{
		"in": "Y7mlUD6tS6GcTZdqq_hSUw", "g-repartition": "Rs1fvJKCR1uKhk9N3SPOEA", "g-changelog": "h8BAzDbAThesRqrk6gLinw",
	}[name])
	return assignor.Topic{ID: id, Partitions: 2}, err == nil
}

// The same requests make the same records. Only the times of the assignments are taken from Kafka's, and the last
// has our field with the time at which the group became empty.
func TestStreamsRecordsAreThoseOfKafka(t *testing.T) {
	want, w := recordsIn(t, "testdata/kafka-4.4.0/streams.log"), newStreamsWorld(t)
	w.settings.Standbys, w.cfg.Metadata = 1, func() consumer.Metadata { return kafkasTopics{} }
	w.s = NewShard(w.cfg)
	playStreamsGroup(func(req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
		for _, r := range want[min(len(want), len(w.log)):] {
			var v recordschema.ConsumerGroupTargetMetadataValue
			if int16(binary.BigEndian.Uint16(r.Key)) == recordschema.StreamsGroupTargetMetadataType && recordschema.ParseConsumerGroupValue(r.Value, &v) == nil {
				w.now = v.AssignmentTimestamp
				break
			}
		}
		r, err := streams.NewRequest(req, "golden", "/127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		res, err := w.s.StreamsHeartbeat(wall(w.now), r)
		answer, err := run(w.world, res, err)
		if err != nil {
			t.Fatal(err)
		}
		return answer.StreamsGroupHeartbeatResponse
	})
	emptied := &want[len(w.log)-1].Value // it ends with the number of its tags, which is 0
	*emptied = binary.BigEndian.AppendUint64(append(bytes.Clone((*emptied)[:len(*emptied)-1]), 1, 0x90, 0x4e, 8), uint64(w.now))
	res, err := w.s.DeleteGroup(wall(w.now), "g")
	if run(w.world, res, err); len(w.log) != len(want) {
		t.Errorf("we have written %d records, and Kafka %d", len(w.log), len(want))
	}
	for i := range min(len(want), len(w.log)) {
		if got := w.log[i].rec; !bytes.Equal(got.Key, want[i].Key) || !bytes.Equal(got.Value, want[i].Value) {
			t.Fatalf("record %d:\n got %x %x\nwant %x %x", i, got.Key, got.Value, want[i].Key, want[i].Value)
		}
	}
}
