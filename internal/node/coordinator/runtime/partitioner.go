package runtime

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// PartitionFor returns which of the n partitions of an internal topic holds key. It is
// the same one as in Apache Kafka, so that each finds the groups of the other on a data
// directory that changes hands: the absolute value of Java's String.hashCode, modulo n.
// The smallest number has no absolute value, and counts as 0.
func PartitionFor(key string, n int) int32 {
	h := coordinator.JavaHash(key)
	if n <= 0 || h == math.MinInt32 {
		return 0
	}
	return max(h, -h) % int32(n)
}

// ShardFor returns the partition of an internal topic that holds key, and the broker that leads it. That broker is
// the key's coordinator. ok is false if the topic does not exist yet.
func ShardFor(im *image.Image, topic, key string) (tp types.TopicPartition, leader int32, ok bool) {
	t, ok := im.Topics.ByName(topic)
	if !ok {
		return tp, -1, false
	}
	p := PartitionFor(key, len(t.Partitions))
	return types.TopicPartition{Topic: topic, Partition: p}, t.Partitions[p].Leader, true
}

// FormerPartitionFor returns where release 0.1.0 kept a group. It cleared the sign bit of the
// hash. So the result is PartitionFor, or for a negative hash the PartnerOf that.
func FormerPartitionFor(key string, n int) int32 {
	if n <= 0 {
		return 0
	}
	return (coordinator.JavaHash(key) & math.MaxInt32) % int32(n)
}

// PartnerOf returns the only other partition in which release 0.1.0 kept groups of partition p.
// For a negative hash h, the two partitions -h and h + 2^31 add up to 2^31, modulo n. So p is
// its partner's partner.
func PartnerOf(p int32, n int) int32 {
	if n <= 0 {
		return 0
	}
	return int32((1<<31 - int64(p)) % int64(n))
}
