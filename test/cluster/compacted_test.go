package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const tableKeys = 36

// TestMovedCompactedPartitions copies logs from which the cleaner has removed offsets. The new
// replica rolls its segments where the leader has none.
func TestMovedCompactedPartitions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layout{settings: impatient + "log.cleaner.backoff.ms=100\n"})
	for _, test := range []struct {
		name string
		run  func(*cluster)
	}{
		{"the only replica keeps its keys through a kill", killTheOnlyReplica},
		{"no short replica leads after a kill of all", killAllAndHoldTheSourceBack},
		{"the cleaner comes to rest", cleanerRestsAfterAMove},
	} {
		if !t.Run(test.name, func(t *testing.T) { c.t = t; test.run(c) }) {
			break
		}
	}
}

// fillTable makes a compacted topic on node 1 and waits for its cleaner. Each day brings a key
// that stays, and one that the next day replaces. So a copy of the log lacks every other offset,
// and each of its segments begins behind a hole, the active one too.
func (c *cluster) fillTable(topic string) {
	c.createOn(topic, []int32{1}, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01")
	producer := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.UnknownTopicRetries(-1))
	put := func(daysAgo int, key string, value []byte) {
		ctx, cancel := context.WithTimeout(c.t.Context(), patience)
		defer cancel()
		r := &kgo.Record{Topic: topic, Key: []byte(key), Value: value, Timestamp: time.Now().AddDate(0, 0, -daysAgo)}
		c.must(producer.ProduceSync(ctx, r).FirstErr())
	}
	for day := range tableKeys {
		put(tableKeys-day, fmt.Sprint("lasting-", day), make([]byte, 100_000)) // so that a copy takes several fetches
		put(tableKeys-day, "today", []byte("outdated"))
	}
	c.await("the cleaner", func(context.Context) error {
		if n := c.nodes[0].countStored(topic, "outdated"); n > 5 { // the active segment has four
			return fmt.Errorf("%d replaced records are left", n)
		}
		return nil
	})
}

// awaitWholeTable repeats its count, because the cleaner may be swapping segments.
func (c *cluster) awaitWholeTable(topic string, nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		c.await("all keys", func(context.Context) error {
			if got := n.countStored(topic, "lasting-"); got != tableKeys {
				return fmt.Errorf("node %d has %d of %d", n.id, got, tableKeys)
			}
			return nil
		})
	}
}

func killTheOnlyReplica(c *cluster) {
	c.fillTable("single")
	c.move("single", 2)
	c.nodes[1].Kill()
	c.start(c.nodes[1])
	c.awaitWholeTable("single", c.leader("single"))
}

// killAllAndHoldTheSourceBack lets one of the two new replicas be elected. If it lacked
// records, node 1 would cut its log to match.
func killAllAndHoldTheSourceBack(c *cluster) {
	c.fillTable("triple")
	c.move("triple", 1, 2, 3)
	for _, n := range c.nodes {
		n.Freeze()
	}
	for _, n := range c.nodes {
		n.Kill()
	}
	source, copies := c.nodes[0], c.nodes[1:]
	c.start(copies...)
	c.awaitPartitions("node 1 to be fenced", copies, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return p.Leader != source.id && !slices.Contains(p.ISR, source.id)
	})
	c.start(source)
	c.awaitPartitions("all replicas to be in sync", c.nodes, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) == len(p.Replicas)
	})
	c.awaitWholeTable("triple", c.nodes...)
}

// cleanerRestsAfterAMove measures time in cleanings of another topic. A log that counted as
// dirty for ever would be cleaned in between, or would keep the other one from its turn.
func cleanerRestsAfterAMove(c *cluster) {
	c.fillTable("idle")
	c.move("idle", 1, 2)
	c.createOn("clock", []int32{2}, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	producer, copied := c.client(kgo.UnknownTopicRetries(-1)), c.nodes[1]
	cleanings := func(topic string) int {
		value, _ := testkit.Metric(c.t.Context(), copied.Admin, fmt.Sprintf("tidemark_topic_cleanings_total{topic=%q}", topic))
		n, _ := strconv.Atoi(value)
		return n
	}
	c.await("five cleanings of another topic without one of the idle partition", func(ctx context.Context) error {
		idle, until := cleanings("idle"), cleanings("clock")+5
		for ; cleanings("clock") < until && ctx.Err() == nil; time.Sleep(25 * time.Millisecond) {
			c.send(producer, "clock", "tick", []byte("tock"))
		}
		if now := cleanings("idle"); now == 0 || now != idle {
			return fmt.Errorf("its cleanings went from %d to %d", idle, now)
		}
		return ctx.Err()
	})
	c.awaitWholeTable("idle", copied)
}
