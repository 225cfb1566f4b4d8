package series

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Partitions gathers, in any order, the partitions that a group has a commit in or a member for.
type Partitions map[types.TopicPartition]*Offsets

// At returns a partition, and adds it if it is new.
func (ps Partitions) At(topic string, partition int32) *Offsets {
	tp := types.TopicPartition{Topic: topic, Partition: partition}
	if ps[tp] == nil {
		o := OffsetsOf(partition)
		ps[tp] = &o
	}
	return ps[tp]
}

// Samples returns one for each topic, by name.
func (ps Partitions) Samples(group string, members int64) (samples []Sample) {
	order := func(a, b types.TopicPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}
	for _, tp := range slices.SortedFunc(maps.Keys(ps), order) {
		if len(samples) == 0 || samples[len(samples)-1].Topic != tp.Topic {
			samples = append(samples, Sample{Group: group, Topic: tp.Topic, Members: members})
		}
		last := &samples[len(samples)-1]
		last.Partitions = append(last.Partitions, *ps[tp])
	}
	return samples
}
