package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestOldLogs starts brokers with logs that are older than the cluster takes them to be.
func TestOldLogs(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layout{settings: impatient + keepStalled + "log.cleaner.backoff.ms=50\nauto.leader.rebalance.enable=false\n"})
	producer := c.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	for _, test := range []struct {
		name string
		run  func(*cluster, *kgo.Client)
	}{
		{"a move away and back revives no key", moveAwayAndBack},
		{"an old copy of a log revives no key", restoreBeforeADeletion},
		{"an old copy of a log is not elected", restoreWhileTheLeaderIsDown},
		{"an old copy that leads hands over to the follower that has more", oldCopyHandsOver},
		{"a follower keeps its records while an old copy commits others", oldCopyCommitsOtherRecords},
	} {
		if !t.Run(test.name, func(t *testing.T) { c.t = t; test.run(c, producer) }) {
			break
		}
	}
}

// snapshotLog copies a replica of a running node. Call the result when the node is down, to put the
// copy in the replica's place. The recovery points go back with it, as they would in a snapshot of the volume.
func (c *cluster) snapshotLog(n *node, topic string) (restore func()) {
	saved, names := c.t.TempDir(), []string{topic + "-0"}
	home := filepath.Dir(n.glob(names[0])[0])
	n.Freeze()
	for _, pattern := range []string{"*-checkpoint", "journal.*"} {
		found, err := filepath.Glob(filepath.Join(home, pattern))
		c.must(err)
		for _, path := range found {
			names = append(names, filepath.Base(path))
		}
	}
	for _, name := range names {
		testkit.Run(c.t, "cp", "-a", filepath.Join(home, name), saved)
	}
	n.Thaw()
	return func() {
		journals, err := filepath.Glob(filepath.Join(home, "journal.*"))
		c.must(err)
		for _, path := range journals {
			c.must(os.Remove(path))
		}
		for _, dir := range append(slices.Clone(n.dirs), n.metadataDir) { // or the start would notice the old copy
			c.must(os.RemoveAll(filepath.Join(dir, "node-record")))
		}
		for _, name := range names {
			c.must(os.RemoveAll(filepath.Join(home, name)))
			c.must(os.Rename(filepath.Join(saved, name), filepath.Join(home, name)))
		}
	}
}

func (c *cluster) createForgetfulTable(producer *kgo.Client, topic string) {
	c.createOn(topic, []int32{1, 2, 3}, "cleanup.policy=compact", "delete.retention.ms=0", "segment.ms=1", "min.cleanable.dirty.ratio=0")
	c.send(producer, topic, "alice", []byte("alice's value"))
	c.send(producer, topic, "bob", []byte("bob's value"))
}

// deleteAlice returns when not even her tombstone is left on the nodes.
func (c *cluster) deleteAlice(producer *kgo.Client, topic string, nodes []*node) {
	c.send(producer, topic, "alice", nil)
	c.await("the tombstone to be cleaned away", func(context.Context) error {
		c.send(producer, topic, "filler", []byte("1"))
		if slices.ContainsFunc(nodes, func(n *node) bool { return n.countStored(topic, "alice") > 0 }) {
			return errors.New("a node still has it")
		}
		return nil
	})
}

// checkAliceStaysDeleted looks more than once, because the cleaner replaces segments meanwhile. A
// value that has missed its tombstone would stay for ever.
func (c *cluster) checkAliceStaysDeleted(n *node, topic string) {
	c.t.Helper()
	c.awaitInSync()
	c.await("the replica to have only the live key", func(context.Context) error {
		if deleted, live := n.countStored(topic, "alice's value"), n.countStored(topic, "bob's value"); deleted != 0 || live != 1 {
			return fmt.Errorf("node %d is in sync and has the deleted value %d times, the live one %d times", n.id, deleted, live)
		}
		return nil
	})
}

// moveAwayAndBack: the broker is down all the time, so it never deletes its log.
func moveAwayAndBack(c *cluster, producer *kgo.Client) {
	c.createForgetfulTable(producer, "moved")
	all, away := c.nodes, c.nodes[2]
	away.Stop()
	c.nodes = c.others(away)
	c.move("moved", 1, 2)
	c.deleteAlice(producer, "moved", c.nodes)
	var back kadm.AlterPartitionAssignmentsReq
	back.Assign("moved", 0, []int32{1, 2, 3})
	c.beginMoves(back)
	c.nodes = all
	c.start(away)
	c.checkAliceStaysDeleted(away, "moved")
}

// restoreBeforeADeletion: the replica was in sync when the tombstone went.
func restoreBeforeADeletion(c *cluster, producer *kgo.Client) {
	c.createForgetfulTable(producer, "restored")
	n := c.nodes[2]
	restore := c.snapshotLog(n, "restored")
	c.deleteAlice(producer, "restored", c.nodes)
	n.Kill()
	restore()
	c.start(n)
	c.checkAliceStaysDeleted(n, "restored")
}

// restoreWhileTheLeaderIsDown: the copy is only moments old, and the leader stays away for longer
// than its session.
func restoreWhileTheLeaderIsDown(c *cluster, producer *kgo.Client) {
	c.createOn("ledger", []int32{1, 2})
	leader, follower, third := c.nodes[0], c.nodes[1], c.nodes[2]
	c.send(producer, "ledger", "payment", nil)
	restore := c.snapshotLog(follower, "ledger")
	for range 9 {
		c.send(producer, "ledger", "payment", nil)
	}
	leader.Freeze()
	follower.Kill()
	leader.Kill()
	restore()
	c.start(follower)
	c.awaitPartitions("the leader to be fenced", []*node{third}, func(_ string, p kmsg.MetadataResponseTopicPartition) bool { return p.Leader != leader.id })
	c.start(leader)
	c.awaitPartitions("both replicas to be in sync", c.nodes, func(_ string, p kmsg.MetadataResponseTopicPartition) bool {
		return len(p.ISR) == len(p.Replicas)
	})
	for _, n := range []*node{leader, follower} {
		if got := n.countStored("ledger", "payment"); got != 10 {
			c.t.Errorf("node %d has %d of 10 acknowledged records", n.id, got)
		}
	}
}
