package controller

import (
	"bytes"
	"iter"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func lessPartKey(a, b types.PartitionKey) bool {
	if c := bytes.Compare(a.TopicID[:], b.TopicID[:]); c != 0 {
		return c < 0
	}
	return a.Partition < b.Partition
}

// keySet is an ordered set of partitions. The order of iteration decides the order of the
// controller's records, so a Go map, with its random order, cannot be used.
type keySet = sorted.Set[types.PartitionKey]

func newKeySet() keySet { return sorted.NewSet(lessPartKey) }

// partitionIndex finds partitions by broker or state without reading all of
// them. It has the role of BrokersToIsrs, BrokersToElrs, imbalancedPartitions and
// reassigningTopics in ReplicationControlManager.
//
// Invariant: its content depends only on the partitions in the image.
type partitionIndex struct {
	isr    map[int32]keySet // by broker in the ISR
	elr    map[int32]keySet // by broker in the ELR or in Restarted
	leader map[int32]keySet // by leader; NoLeader for partitions without one

	imbalanced  keySet // the leader is not the preferred replica
	reassigning keySet
}

func newPartitionIndex() *partitionIndex {
	return &partitionIndex{
		isr: map[int32]keySet{}, elr: map[int32]keySet{}, leader: map[int32]keySet{},
		imbalanced: newKeySet(), reassigning: newKeySet(),
	}
}

// update replaces a partition's old state by its new one. prev is nil for a new
// partition, next for a deleted one.
func (ix *partitionIndex) update(k types.PartitionKey, prev, next *image.Partition) {
	if prev == next {
		return
	}
	was, is := entriesOf(prev), entriesOf(next)
	moveKey(ix.isr, was.isr, is.isr, k)
	moveKey(ix.elr, was.elr, is.elr, k)
	moveKey(ix.leader, was.leader, is.leader, k)
	markKey(ix.imbalanced, was.imbalanced, is.imbalanced, k)
	markKey(ix.reassigning, was.reassigning, is.reassigning, k)
}

// entries says where the index has a partition.
type entries struct {
	isr, elr, leader        []int32
	imbalanced, reassigning bool
}

func entriesOf(p *image.Partition) entries {
	if p == nil {
		return entries{}
	}
	return entries{
		isr: p.ISR, elr: slices.Concat(p.ELR, p.Restarted), leader: []int32{p.Leader},
		imbalanced: p.Leader != p.PreferredReplica(), reassigning: p.Reassigning(),
	}
}

// moveKey touches only the sets that a partition leaves or joins.
func moveKey(m map[int32]keySet, from, to []int32, k types.PartitionKey) {
	for _, id := range from {
		if !slices.Contains(to, id) {
			removeKey(m, id, k)
		}
	}
	for _, id := range to {
		if !slices.Contains(from, id) {
			addKey(m, id, k)
		}
	}
}

func markKey(s keySet, was, is bool, k types.PartitionKey) {
	switch {
	case is && !was:
		s.Load(k)
	case was && !is:
		s.Delete(k)
	}
}

func addKey(m map[int32]keySet, id int32, k types.PartitionKey) {
	s := m[id]
	if s == nil {
		s = newKeySet()
		m[id] = s
	}
	s.Load(k) // like Set, but faster for keys in order
}

func removeKey(m map[int32]keySet, id int32, k types.PartitionKey) {
	s := m[id]
	if s == nil {
		return
	}
	s.Delete(k)
	if s.Len() == 0 {
		delete(m, id)
	}
}

// keys yields the partitions of a set in order. A nil set is empty.
func keys(s keySet) iter.Seq[types.PartitionKey] {
	return func(yield func(types.PartitionKey) bool) {
		if s != nil {
			s.Scan(yield)
		}
	}
}

func (ix *partitionIndex) hasLeaderships(broker int32) bool { return ix.leader[broker] != nil }

func (ix *partitionIndex) leaderless() keySet { return ix.leader[recordschema.NoLeader] }
