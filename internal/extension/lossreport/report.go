package lossreport

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// ReportTag is the tagged field of DescribeLogDirs that has Questions in the request, and a Replica for each of them in
// the response.
const ReportTag = 10_044

const (
	// MaxQuestions is how many partitions a request may ask about.
	MaxQuestions = 200
	// MaxRanges is how many ranges a message has for one partition.
	MaxRanges = 100
	// maxValueBytes has room for so many questions or replicas, with so many ranges each.
	maxValueBytes = 4 << 20
)

// Kind says how a replica lacks a range of offsets.
type Kind string

// The kinds of a Range.
const (
	// Missing records are in no file.
	Missing Kind = "missing"
	// Damaged records are in batches that cannot be read.
	Damaged Kind = "damaged"
	// Outdated is a whole segment that is not the file which the last compaction has left.
	Outdated Kind = "outdated"
	// MaybeTiered records are in no file, and the replica has yet to learn whether the bucket has them.
	MaybeTiered Kind = "maybe_tiered"
)

// Range is the offsets in [From, End). It is empty if damaged bytes lie between two batches that follow each other.
type Range struct {
	From int64 `json:"first_offset"`
	End  int64 `json:"end_offset"`
	Kind Kind  `json:"kind,omitempty"`
	// MayHaveAbort is set if the range may have had the marker that aborted a transaction with earlier records.
	MayHaveAbort bool `json:"may_have_abort,omitempty"`
}

// Covers reports whether all offsets of other are in r.
func (r Range) Covers(other Range) bool { return r.From <= other.From && other.End <= r.End }

// String returns the first and the last offset, for people.
func (r Range) String() string {
	switch r.End - r.From {
	case 0:
		return "none"
	case 1:
		return fmt.Sprint(r.From)
	}
	return fmt.Sprintf("%d to %d", r.From, r.End-1)
}

func validRanges(ranges []Range) bool {
	return len(ranges) <= MaxRanges && !slices.ContainsFunc(ranges, func(r Range) bool { return r.From < 0 || r.End < r.From })
}

// Question asks a broker about its replica of a partition, and whether that has records in some ranges.
type Question struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Ranges    []Range `json:"ranges,omitempty"`
}

// State says what a broker has of a partition.
type State string

// The states of a Replica.
const (
	// HasLog is a replica with a log, whole or not.
	HasLog State = "has_log"
	// LogGone is an only replica whose directory or disk is gone, and that waits for a person.
	LogGone State = "log_gone"
	// Unavailable is a replica whose log cannot be looked at, as on a disk that has failed.
	Unavailable State = "unavailable"
)

// Replica is the answer to a Question.
type Replica struct {
	State State `json:"state"`
	// Start and End are the log start and the log end. With LogGone they are what the node has last recorded, or 0.
	Start int64 `json:"start_offset"`
	End   int64 `json:"end_offset"`
	// LastEpoch is the leader epoch of the last record, or -1.
	LastEpoch int32 `json:"last_epoch"`
	// Lacks has the first MaxRanges ranges before the log end that the replica cannot serve, in their order.
	Lacks []Range `json:"lacks,omitempty"`
	// Holds says for each range of the question whether the replica may have a record in it.
	Holds []bool `json:"holds,omitempty"`
}

// SetQuestions puts at most MaxQuestions questions into a request.
func SetQuestions(req *kmsg.DescribeLogDirsRequest, questions []Question) {
	req.UnknownTags.Set(ReportTag, jsonfield.Encode(questions))
}

// QuestionsIn returns false if a request has no questions, or they cannot be read.
func QuestionsIn(req *kmsg.DescribeLogDirsRequest) (questions []Question, ok bool) {
	if !jsonfield.Read(&req.UnknownTags, ReportTag, maxValueBytes, &questions) || len(questions) > MaxQuestions {
		return nil, false
	}
	return questions, !slices.ContainsFunc(questions, func(q Question) bool { return !validRanges(q.Ranges) })
}

// SetReplicas puts the answers into a response, in the order of the questions.
func SetReplicas(resp *kmsg.DescribeLogDirsResponse, replicas []Replica) {
	resp.UnknownTags.Set(ReportTag, jsonfield.Encode(replicas))
}

// ReplicasIn returns false unless a response has an answer that fits each of the questions.
func ReplicasIn(resp *kmsg.DescribeLogDirsResponse, questions []Question) (replicas []Replica, ok bool) {
	if !jsonfield.Read(&resp.UnknownTags, ReportTag, maxValueBytes, &replicas) || len(replicas) != len(questions) {
		return nil, false
	}
	for i, r := range replicas {
		if !validRanges(r.Lacks) || r.State == HasLog && len(r.Holds) != len(questions[i].Ranges) {
			return nil, false
		}
	}
	return replicas, true
}
