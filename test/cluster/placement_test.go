package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createOn creates a topic with one partition on the given brokers.
func (c *cluster) createOn(topic string, replicas []int32, settings ...string) {
	c.t.Helper()
	c.createPlaced(topic, [][]int32{replicas}, settings...)
}

// createPlaced creates a topic with a partition for each list of replicas. It returns when all
// nodes in c.nodes know the topic.
func (c *cluster) createPlaced(topic string, placement [][]int32, settings ...string) {
	c.t.Helper()
	wanted := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p, replicas := range placement {
		wanted.ReplicaAssignment = append(wanted.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas})
	}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		wanted.Configs = append(wanted.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, wanted)
	c.await("topic "+topic, func(ctx context.Context) error {
		resp, refused := req.RequestWith(ctx, c.cl) // it may exist from an attempt that timed out
		if refused == nil && resp.Topics[0].ErrorMessage != nil {
			refused = errors.New(*resp.Topics[0].ErrorMessage)
		}
		for _, n := range c.nodes {
			if all, err := c.partitions(ctx, n); len(all[topic]) == 0 {
				return cmp.Or(err, refused, fmt.Errorf("node %d does not know it", n.id))
			}
		}
		return nil
	})
}

// move reassigns a topic's first partition, and returns when just these replicas are in sync.
func (c *cluster) move(topic string, replicas ...int32) {
	c.t.Helper()
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, replicas)
	c.beginMoves(req)
	c.awaitPartitions("the move to end", c.nodes, func(name string, p kmsg.MetadataResponseTopicPartition) bool {
		return name != topic || p.Partition != 0 || slices.Equal(p.Replicas, replicas) && len(p.ISR) == len(replicas)
	})
}

func (c *cluster) beginMoves(req kadm.AlterPartitionAssignmentsReq) {
	c.t.Helper()
	c.await("the move to begin", func(ctx context.Context) error {
		resp, err := c.admin.AlterPartitionAssignments(ctx, req)
		return errors.Join(err, resp.Error())
	})
}

// countStored says how often text occurs in a node's replica of a topic's first partition.
func (n *node) countStored(topic, text string) int {
	return bytes.Count(n.stored(topic, 0), []byte(text))
}
