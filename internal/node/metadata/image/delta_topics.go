package image

import (
	"iter"
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TopicChange is a topic that was created or changed.
type TopicChange struct {
	// Before is nil for a created topic.
	Before *Topic
	After  *Topic

	touched map[int32]struct{}
}

// PartitionChange is a partition that was created or changed. Before is nil if it was
// created.
type PartitionChange struct {
	ID            int32
	Before, After *Partition
}

// Created reports whether the topic is new in this delta.
func (c TopicChange) Created() bool { return c.Before == nil }

// Partitions yields the changed partitions in order.
func (c TopicChange) Partitions() iter.Seq[PartitionChange] {
	return func(yield func(PartitionChange) bool) {
		for id := range sortedInts(c.touched) {
			if int(id) >= len(c.After.Partitions) {
				continue
			}
			pc := PartitionChange{ID: id, After: c.After.Partitions[id]}
			if c.Before != nil && int(id) < len(c.Before.Partitions) {
				pc.Before = c.Before.Partitions[id]
			}
			if !yield(pc) {
				return
			}
		}
	}
}

// ChangedTopics yields the topics that were created or changed and still exist, sorted by
// name. If a topic was deleted and created again, its new id is here and its old id is in
// DeletedTopics.
func (d *Delta) ChangedTopics() iter.Seq[TopicChange] {
	after := d.Image()
	var list []TopicChange
	for id, touched := range d.topics {
		t, ok := after.Topics.ByID(id)
		if !ok {
			continue
		}
		before, _ := d.base.Topics.ByID(id)
		list = append(list, TopicChange{Before: before, After: t, touched: touched})
	}
	slices.SortFunc(list, func(a, b TopicChange) int {
		if a.After.Name < b.After.Name {
			return -1
		}
		return 1
	})
	return slices.Values(list)
}

// DeletedTopics yields the topics of the base image that no longer exist, sorted by name
// and as they were in the base image. A topic that was created and deleted within the
// delta is not included.
func (d *Delta) DeletedTopics() iter.Seq[*Topic] {
	after := d.Image()
	var list []*Topic
	for id := range d.topics {
		before, ok := d.base.Topics.ByID(id)
		if !ok {
			continue
		}
		if _, alive := after.Topics.ByID(id); !alive {
			list = append(list, before)
		}
	}
	slices.SortFunc(list, func(a, b *Topic) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	})
	return slices.Values(list)
}

// LocalPartition is a changed partition that has or had a replica on a broker.
type LocalPartition struct {
	TP            types.TopicIDPartition
	Before, After *Partition // Before is nil for a new partition
}

// LocalChanges lists the partition changes that one broker must apply
// (LocalReplicaChanges).
type LocalChanges struct {
	// Deletes are partitions that no longer have a replica on the broker. After is nil if
	// the topic was deleted, and set if the partition was reassigned.
	Deletes []LocalPartition
	// Leaders are partitions the broker leads whose partition epoch changed.
	Leaders []LocalPartition
	// Followers are partitions the broker follows whose partition epoch changed.
	Followers []LocalPartition
}

// Add puts a partition with a replica on broker among the Leaders or the Followers.
func (c *LocalChanges) Add(broker int32, lp LocalPartition) {
	if lp.After.Leader == broker {
		c.Leaders = append(c.Leaders, lp)
	} else {
		c.Followers = append(c.Followers, lp)
	}
}

// LocalChanges returns the partition changes that broker must apply. It must apply the
// deletions first: a topic that was deleted and created again is in two lists, under
// different ids.
func (d *Delta) LocalChanges(broker int32) LocalChanges {
	var out LocalChanges
	for t := range d.DeletedTopics() {
		for i, p := range t.Partitions {
			if p.HasReplica(broker) {
				out.Deletes = append(out.Deletes, LocalPartition{TP: idPartition(t, int32(i)), Before: p})
			}
		}
	}
	for c := range d.ChangedTopics() {
		for pc := range c.Partitions() {
			lp := LocalPartition{TP: idPartition(c.After, pc.ID), Before: pc.Before, After: pc.After}
			switch {
			case !pc.After.HasReplica(broker):
				if pc.Before != nil && pc.Before.HasReplica(broker) {
					out.Deletes = append(out.Deletes, lp)
				}
			case pc.Before != nil && pc.Before.PartitionEpoch == pc.After.PartitionEpoch:
			default:
				out.Add(broker, lp)
			}
		}
	}
	return out
}

func idPartition(t *Topic, id int32) types.TopicIDPartition {
	return types.TopicIDPartition{TopicID: t.ID, Topic: t.Name, Partition: id}
}
