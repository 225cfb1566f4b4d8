package server

import (
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// partitionBytes is what the controller may let all partitions take on this node, or 0 if it has no limit.
func (s *base) partitionBytes() int64 { return s.memory.AllowanceBytes(memory.Partitions) }

// chargePartitions keeps the partitions' part of the budget current.
func (s *base) chargePartitions(d *image.Delta, _ *image.Image) {
	if s.memory == nil {
		return
	}
	var growthBytes int64
	for t := range d.DeletedTopics() {
		growthBytes -= s.bytesOf(t)
	}
	for t := range d.ChangedTopics() {
		growthBytes += s.bytesOf(t.After) - s.bytesOf(t.Before)
	}
	s.memory.Add(memory.Partitions, growthBytes)
}

func (s *base) partitionHolders() (all []memory.Holder) {
	for t := range s.loader.Image().Topics.All() {
		all = append(all, memory.Holder{Name: t.Name, Count: int64(len(t.Partitions)), SizeBytes: s.bytesOf(t)})
	}
	return all
}

func (s *base) bytesOf(t *image.Topic) int64 {
	if t == nil {
		return 0
	}
	return controller.BytesOn(s.cfg.NodeID, t.Partitions)
}
