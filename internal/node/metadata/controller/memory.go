package controller

import (
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// PartitionBytesTag is set on the BrokerHeartbeat of a broker with a limit of memory. It is what all else leaves of
// its budget.
const PartitionBytesTag apis.Number = 10_031

// The measured memory that a node needs.
const (
	topicBytes     = 2 << 10 // for each topic of the cluster
	partitionBytes = 1 << 10 // for each partition of the cluster
	replicaBytes   = 7 << 10 // for each of its own replicas
)

// partitionMemory refuses new partitions for which a node has no memory. It serves one request, and is nil if no node has
// a budget. Internal topics and reassignments are never refused, because the cluster needs them to work and to mend itself.
type partitionMemory struct {
	freeBytes map[int32]int64 // by node
	nodes     []int32         // sorted
}

func (c *Core) partitionMemory() *partitionMemory {
	free := map[int32]int64{}
	for id, pr := range c.progress {
		if pr.partitionBytes > 0 {
			free[id] = pr.partitionBytes
		}
	}
	if own := c.opts.PartitionBytes; own != nil && own() > 0 {
		free[c.opts.NodeID] = own()
	}
	if len(free) == 0 {
		return nil
	}
	m := &partitionMemory{freeBytes: free, nodes: slices.Sorted(maps.Keys(free))}
	for t := range c.now().Topics.All() {
		m.take(t.Partitions)
	}
	return m
}

// admit charges partitions that are added to a topic.
func (m *partitionMemory) admit(topic string, parts []*image.Partition) *kerrors.Error {
	if m == nil || types.IsInternalTopic(topic) {
		return nil
	}
	for _, id := range m.nodes {
		if need := BytesOn(id, parts); need > m.freeBytes[id] {
			return kerrors.New(kerrors.PolicyViolation, "Node %d has too little memory for %d more partition(s): they need %d KiB there, and %d KiB are left "+
				"for partitions. Delete topics or unused groups, or give it more memory.", id, len(parts), need>>10, max(m.freeBytes[id], 0)>>10)
		}
	}
	m.take(parts)
	return nil
}

func (m *partitionMemory) take(parts []*image.Partition) {
	for _, id := range m.nodes {
		m.freeBytes[id] -= BytesOn(id, parts)
	}
}

// BytesOn returns what a topic with these partitions takes on a node.
func BytesOn(node int32, parts []*image.Partition) int64 {
	sum := int64(topicBytes + partitionBytes*len(parts))
	for _, p := range parts {
		if slices.Contains(p.Replicas, node) {
			sum += replicaBytes
		}
	}
	return sum
}
