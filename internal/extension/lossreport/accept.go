package lossreport

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// AcceptTag is the tagged field of DeleteRecords that has an Acceptance.
const AcceptTag = 10_045

// refusedOffset stands in the rest of such a request. Every broker that does not know the tag answers OFFSET_OUT_OF_RANGE.
const refusedOffset = -2

// Acceptance gives up records of a partition that no replica has. It deletes none that the broker can read.
type Acceptance struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id"`
	Partition int32  `json:"partition"`
	// WholeLog is for a replica in the state LogGone, and Ranges are for a leader.
	WholeLog bool    `json:"whole_log,omitempty"`
	Ranges   []Range `json:"ranges,omitempty"`
}

// What says what is given up, for people.
func (a Acceptance) What() string {
	if a.WholeLog {
		return "the whole log"
	}
	ranges := make([]string, len(a.Ranges))
	for i, r := range a.Ranges {
		ranges[i] = r.String()
	}
	return "the offsets " + strings.Join(ranges, ", ")
}

// Request returns the request for the broker that has the replica.
func (a Acceptance) Request() *kmsg.DeleteRecordsRequest {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: a.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: a.Partition, Offset: refusedOffset}}},
	}
	req.UnknownTags.Set(AcceptTag, jsonfield.Encode(a))
	return req
}

// AcceptanceIn returns false if a request has no Acceptance, or it cannot be read.
func AcceptanceIn(req *kmsg.DeleteRecordsRequest) (a Acceptance, ok bool) {
	ok = jsonfield.Read(&req.UnknownTags, AcceptTag, maxValueBytes, &a) && validRanges(a.Ranges) && a.WholeLog == (len(a.Ranges) == 0)
	return a, ok
}

// LeaderTag is the tagged field of ElectLeaders that has the id of the broker that is to lead.
const LeaderTag = 10_046

// NamedElection is the election type of such a request: an unclean election that takes the named replica unless one is
// known to be complete. A controller that does not know the type refuses it.
const NamedElection int8 = 100

// NameLeader turns a request into a NamedElection.
func NameLeader(req *kmsg.ElectLeadersRequest, broker int32) {
	req.ElectionType = NamedElection
	req.UnknownTags.Set(LeaderTag, jsonfield.Encode(broker))
}

// LeaderIn returns false unless a request is a NamedElection with a broker.
func LeaderIn(req *kmsg.ElectLeadersRequest) (broker int32, ok bool) {
	broker = -1
	ok = req.ElectionType == NamedElection && jsonfield.Read(&req.UnknownTags, LeaderTag, maxValueBytes, &broker) && broker >= 0
	return broker, ok
}
