package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// durableTag is the tagged field in a partition of a Fetch request in which a follower tells
// how far its log is fsynced, as an int64. Kafka does not know it and skips it.
const durableTag = 10_010

// SetDurableOffset reports a follower's durable end.
func SetDurableOffset(tags *kmsg.Tags, offset int64) {
	tags.Set(durableTag, binary.BigEndian.AppendUint64(nil, uint64(offset)))
}

// DurableOffset returns the durable end that a follower reports, or -1 if it reports none.
// A field that makes no sense counts as 0: nothing is known to be fsynced.
func DurableOffset(tags *kmsg.Tags) int64 {
	content, found := apis.FindTag(tags, durableTag)
	switch {
	case !found:
		return -1
	case len(content) != 8:
		return 0
	}
	return max(0, int64(binary.BigEndian.Uint64(content)))
}

// Empty tagged fields in a partition of a Fetch, which only a follower and its leader exchange.
const (
	keepsCommittedTag = 10_011 // in the request
	compactsTag       = 10_012 // in the response
)

// SetKeepsCommitted says that a follower has committed records beyond its fetch offset, which the leader lacks.
func SetKeepsCommitted(tags *kmsg.Tags) { tags.Set(keepsCommittedTag, nil) }

// KeepsCommitted reports whether a follower has said so.
func KeepsCommitted(tags *kmsg.Tags) bool { return apis.HasTag(tags, keepsCommittedTag) }

// LeaderCompacts reports whether a response had FetchPartition.LeaderCompacts.
func LeaderCompacts(tags *kmsg.Tags) bool { return apis.HasTag(tags, compactsTag) }
