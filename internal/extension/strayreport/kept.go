package strayreport

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/jsonfield"
)

// KeptTag is the tagged field of DescribeLogDirs in which a broker lists its followers that keep committed records
// which their leaders lack. A client that wants to know puts the empty field into its request.
const KeptTag = 10_041

const (
	// MaxKept is how many partitions a broker lists.
	MaxKept = 1000
	// maxKeptBytes has room for so many topics with the longest names.
	maxKeptBytes = 512 << 10
)

// KeptRemedy says what a person can do if the leader and such a follower both have records that the other lacks.
const KeptRemedy = "to go on with the follower's records, stop the brokers of the in-sync replicas and run \"tidemark cluster elect --unclean\"; " +
	"to go on with the leader's, stop the follower's broker and move the partition's directory out of its data directory"

// Kept is a follower with committed records in [From, End) that its leader lacks.
type Kept struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	From      int64  `json:"first_offset"`
	End       int64  `json:"end_offset"`
}

// EncodeKept returns the value of KeptTag (docs/formats/wire.md).
func EncodeKept(all []Kept) []byte { return jsonfield.Encode(all) }

// ParseKept reads the value of KeptTag.
func ParseKept(b []byte) (all []Kept, ok bool) {
	if jsonfield.Decode("it", b, maxKeptBytes, &all) != nil || len(all) > MaxKept {
		return nil, false
	}
	if slices.ContainsFunc(all, func(k Kept) bool { return k.From < 0 || k.End < k.From }) {
		return nil, false
	}
	return all, true
}
