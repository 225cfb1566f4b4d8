package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestFollowers shares one cluster between tests that need no load.
func TestFollowers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layout{settings: "log.cleaner.backoff.ms=50\n"})
	producer := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	for _, test := range []struct {
		name string
		run  func(*cluster, *kgo.Client)
	}{
		{"a client cannot fetch as a replica", clientFetchesAsReplica},
		{"their copies do not count as sent to consumers", copiesAreNoBytesOut},
		{"away while records are deleted", awayWhileRecordsAreDeleted},
		{"away for longer than tombstones stay", awayWhileTombstonesExpire},
		{"below min ISR", belowMinISR},
	} {
		if !t.Run(test.name, func(t *testing.T) { c.t = t; test.run(c, producer) }) {
			break
		}
	}
}

func (c *cluster) send(producer *kgo.Client, topic, key string, value []byte) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	c.must(producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: value}).FirstErr())
}

// stopFollower stops a follower of a topic's first partition.
func (c *cluster) stopFollower(topic string) *node {
	n := c.others(c.leader(topic))[0]
	n.Stop()
	return n
}

func clientFetchesAsReplica(c *cluster, producer *kgo.Client) {
	c.createTopic("closed", 1)
	c.send(producer, "closed", "", nil)
	leader := c.leader("closed")
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaID = 12, c.others(leader)[0].id
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "closed", Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	wants := map[string]error{outside: kerr.TopicAuthorizationFailed, leader.Node.FirstListener().Name: kerr.TopicAuthorizationFailed}
	wants[c.kit.Rig.BetweenBrokers()] = kerr.NotLeaderForPartition
	for listener, want := range wants {
		resp := testkit.Do(c.dial(leader, listener), req, &kmsg.FetchResponse{Version: 12})
		if got := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); !errors.Is(got, want) {
			c.t.Errorf("%s answers %v, want %v", listener, got, want)
		}
	}
}

func awayWhileRecordsAreDeleted(c *cluster, producer *kgo.Client) {
	c.createTopic("trimmed", 1)
	c.send(producer, "trimmed", "", nil)
	away := c.stopFollower("trimmed")
	for range 5 {
		c.send(producer, "trimmed", "", nil)
	}
	var below kadm.Offsets
	below.AddOffset("trimmed", 0, 4, -1)
	c.await("DeleteRecords, which waits for the live follower", func(ctx context.Context) error {
		deleted, err := c.admin.DeleteRecords(ctx, below)
		return errors.Join(err, deleted.Error())
	})
	for _, n := range c.others(away) {
		saved, err := os.ReadFile(filepath.Join(n.segments("trimmed", 0)[0], "../../log-start-offset-checkpoint"))
		if !bytes.Contains(saved, []byte("trimmed 0 4\n")) {
			c.t.Errorf("the deletion is confirmed, and node %d has saved the log starts %q: %v", n.id, saved, err)
		}
	}
	c.start(away)
	c.awaitInSync()
	testkit.AwaitMetric(c.t, away.Admin, `kafka_topic_partition_oldest_offset{partition="0",topic="trimmed"}`, "4")
	testkit.AwaitMetric(c.t, away.Admin, `kafka_topic_partition_current_offset{partition="0",topic="trimmed"}`, "6")
	if segments := away.segments("trimmed", 0); len(segments) != 1 || filepath.Base(segments[0]) != "00000000000000000004.log" {
		c.t.Errorf("the follower has %v", segments)
	}
}

// awayWhileTombstonesExpire: a follower that misses a tombstone keeps the deleted key for ever.
func awayWhileTombstonesExpire(c *cluster, producer *kgo.Client) {
	c.createTopic("table", 1, "cleanup.policy=compact", "delete.retention.ms=0", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	awaitCleaned := func(text string, nodes []*node) {
		c.await("the cleaning of "+text, func(context.Context) error {
			c.send(producer, "table", "other", []byte("filler"))
			for _, n := range nodes {
				if bytes.Contains(n.stored("table", 0), []byte(text)) {
					return fmt.Errorf("node %d still has it", n.id)
				}
			}
			return nil
		})
	}
	c.send(producer, "table", "deleted key", []byte("value"))
	away := c.stopFollower("table")
	c.awaitPartitions("the follower to leave", c.others(away), func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < 3 })
	c.send(producer, "table", "deleted key", nil)
	for range 3 { // the second cleaning would remove the tombstone
		c.send(producer, "table", "other", []byte("replaced"))
		awaitCleaned("replaced", c.others(away))
	}
	c.start(away)
	awaitCleaned("deleted key", c.nodes)
}

func belowMinISR(c *cluster, producer *kgo.Client) {
	c.createTopic("three", 1, "min.insync.replicas=3")
	away := c.stopFollower("three")
	impatient := c.client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	c.await("NOT_ENOUGH_REPLICAS", func(ctx context.Context) error {
		err := impatient.ProduceSync(ctx, &kgo.Record{Topic: "three"}).FirstErr()
		if err == nil {
			c.t.Error("two replicas have acknowledged a record")
		}
		if errors.Is(err, kerr.NotEnoughReplicas) {
			return nil
		}
		return err
	})
	testkit.AwaitMetric(c.t, c.others(away)[0].Admin, `tidemark_partition_eligible_leader_replicas{partition="0",topic="three"}`, "1")
	c.start(away)
	c.send(producer, "three", "", nil)
}

// TestR7_ReassignmentWithKills takes all replicas off a node and gives them back, while the
// node is killed.
func TestR7_ReassignmentWithKills(t *testing.T) {
	t.Parallel()
	newLoad(newCluster(t, layout{})).suffer(5, fault{"move away and back", func(l *load, n *node) {
		rest := l.others(n)
		l.reassign(rest[0].id, rest[1].id)
		l.awaitAcks()
		n.Kill()
		l.reassign(n.id, rest[0].id, rest[1].id)
		l.start(n)
		l.killAndStart(rest[0])
	}})
}

func (l *load) reassign(replicas ...int32) {
	var req kadm.AlterPartitionAssignmentsReq
	for p := range int32(loadPartitions) {
		req.Assign(loadTopic, p, replicas)
	}
	l.await("the reassignment to begin", func(ctx context.Context) error {
		resp, err := l.admin.AlterPartitionAssignments(ctx, req)
		return errors.Join(err, resp.Error())
	})
}

// TestManyPartitions kills nodes that have thousands of replicas.
func TestManyPartitions(t *testing.T) {
	if !*soak {
		t.Skip("runs with -soak")
	}
	c := newCluster(t, layout{})
	c.createTopic("many", 3000)
	newLoad(c).suffer(2, fault{"kill", killOne})
}

func copiesAreNoBytesOut(c *cluster, producer *kgo.Client) {
	c.createOn("unread", []int32{1, 2, 3})
	c.send(producer, "unread", "key", []byte("value"))
	c.awaitEqualReplicas("unread", 1)
	sent, err := testkit.Metric(c.t.Context(), c.leader("unread").Admin, `tidemark_topic_bytes_out_total{topic="unread"}`)
	c.must(err)
	if sent != "0" {
		c.t.Errorf("the leader counts %s bytes, and no consumer has read any", sent)
	}
}
