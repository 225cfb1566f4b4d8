package consumer

import (
	"encoding/binary"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// emptiedTag is our field of the record with the assignment epoch: when the last member was removed.
const emptiedTag = 10_000

// EmptyTarget returns the assignment epoch of a consumer group or a streams group whose last member is removed now.
// It has no time of an assignment, so that the next member need not wait for the interval (KAFKA-20442).
func EmptyTarget(epoch int32, nowMs int64) *recordschema.ConsumerGroupTargetMetadataValue {
	return &recordschema.ConsumerGroupTargetMetadataValue{
		AssignmentEpoch: epoch,
		UnknownTags:     []recordschema.RawTag{{Tag: emptiedTag, Data: binary.BigEndian.AppendUint64(nil, uint64(nowMs))}},
	}
}

// EmptiedIn returns the time that EmptyTarget has put into v, or 0. Apache Kafka and older releases write none.
func EmptiedIn(v *recordschema.ConsumerGroupTargetMetadataValue) int64 {
	for _, t := range v.UnknownTags {
		if t.Tag == emptiedTag && len(t.Data) == 8 {
			return int64(binary.BigEndian.Uint64(t.Data))
		}
	}
	return 0
}

// EmptiedMs returns when the last member was removed, or 0 if that is unknown or there has been an assignment since.
func (g *Group) EmptiedMs() int64 { return g.targetAt(latest).emptiedMs }
