package server

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// coordinatorOf waits until a broker names a coordinator of a group (0) or a transactional id (1)
// that is not the one to avoid.
func (c *cluster) coordinatorOf(via int, keyType int8, key string, avoid int) (id int) {
	c.t.Helper()
	req := &kmsg.FindCoordinatorRequest{CoordinatorType: keyType, CoordinatorKeys: []string{key}}
	askUntil(c, via, req, func(r *kmsg.FindCoordinatorResponse) bool {
		id = int(r.Coordinators[0].NodeID)
		return r.Coordinators[0].ErrorCode == 0 && id != avoid
	})
	return id
}

// commit commits an offset of partition 0 of topic t for group g.
func (c *cluster) commit(via int, offset int64) {
	c.t.Helper()
	topic := kmsg.OffsetCommitRequestTopic{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}
	askUntil(c, via, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool {
		for _, t := range r.Topics {
			if *t.Topic == "t" {
				topic.TopicID = t.TopicID
			}
		}
		return topic.TopicID != [16]byte{}
	})
	req := &kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	askUntil(c, via, req, func(r *kmsg.OffsetCommitResponse) bool { return r.Topics[0].Partitions[0].ErrorCode == 0 })
}

// committed returns the first answer of a broker about the only offset of a group, or -1. With
// patient, an error is no answer.
func (c *cluster) committed(via int, group string, stable, patient bool) (offset int64, code kerrors.Code) {
	c.t.Helper()
	req := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}, RequireStable: stable}
	askUntil(c, via, req, func(r *kmsg.OffsetFetchResponse) bool {
		offset, code = -1, kerrors.Code(r.Groups[0].ErrorCode)
		for _, t := range r.Groups[0].Topics {
			offset = t.Partitions[0].Offset
		}
		return code == kerrors.None || !patient
	})
	return offset, code
}

func newCoordinators(t *testing.T, set ...string) *cluster {
	c := newCluster(t, "controller", "broker", "broker")
	c.set = append([]string{
		c.staticVoters(0), "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2", "offsets.commit.timeout.ms=1000",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=2", "transaction.state.log.min.isr=1",
	}, set...)
	c.format(config.Format{}, 0, 1, 2)
	return c
}

// Both brokers stop just after a commit, and one returns alone, without a recent checkpoint of its
// high watermark.
func TestNewCoordinatorNeverAnswersWithAnOldOffset(t *testing.T) {
	c := newCoordinators(t, "min.insync.replicas=2")
	c.start(0, 1, 2)
	c.createTopic(1, "t")
	leader := c.coordinatorOf(1, 0, "g", -1)
	c.commit(leader, 10)
	c.commit(leader, 20)
	c.stop(3 - leader)
	c.stop(leader)
	if err := c.disks[leader].Remove("/data/replication-offset-checkpoint"); err != nil {
		t.Fatal(err)
	}
	c.start(leader)
	c.nodes[leader].logs.find(t, `(coordinator shard loaded)`)
	if offset, code := c.committed(leader, "g", false, false); offset != 20 && code != kerrors.CoordinatorLoadInProgress {
		t.Errorf("alone, it answers %d, %v", offset, code)
	}
	c.start(3 - leader)
	if offset, _ := c.committed(c.coordinatorOf(leader, 0, "g", -1), "g", false, true); offset != 20 {
		t.Errorf("with both brokers back, the offset is %d", offset)
	}
}

// A broker that cannot write its metadata log is replaced, and does not learn of it.
func TestDeposedCoordinatorDoesNotAnswer(t *testing.T) {
	t.Parallel()
	c := newCoordinators(t)
	var full [3]atomic.Bool
	for id := range c.disks {
		c.disks[id] = errfs.Wrap(c.disks[id], errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if full[id].Load() && op.Kind == errfs.Write && strings.Contains(op.Path, types.ClusterMetadataTopic) {
				return &errfs.Fault{Err: syscall.ENOSPC}
			}
			return nil
		}})
	}
	c.start(0, 1, 2)
	c.createTopic(1, "t")
	c.coordinatorOf(1, 0, "g", -1)
	c.coordinatorOf(1, 1, "g", -1)
	c.stop(2) // so that broker 1 has both roles
	c.commit(c.coordinatorOf(1, 0, "g", 2), 10)
	c.coordinatorOf(1, 1, "g", 2)
	c.start(2)
	askUntil(c, 1, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool {
		for _, t := range r.Topics {
			if p := t.Partitions[0]; len(p.ISR) < len(p.Replicas) {
				return false
			}
		}
		return true
	})
	full[1].Store(true)
	defer full[1].Store(false)
	c.commit(c.coordinatorOf(2, 0, "g", 1), 20)
	for _, stable := range []bool{false, true} {
		if offset, code := c.committed(1, "g", stable, false); code != kerrors.NotCoordinator {
			t.Errorf("stable %v: the old coordinator answers %d, %v", stable, offset, code)
		}
	}
	askUntil(c, 1, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"g"}}, func(r *kmsg.DescribeTransactionsResponse) bool {
		if code := kerrors.Code(r.TransactionStates[0].ErrorCode); code != kerrors.CoordinatorNotAvailable && code != kerrors.NotCoordinator {
			t.Errorf("the old transaction coordinator answers %v", code)
		}
		return true
	})
}

// A commit lies where release 0.1.0 put it, and the group's partition is on another broker.
func TestGroupOfTheFirstReleaseMovesToAnotherBroker(t *testing.T) {
	const partitions = 12
	c := newCluster(t, combined, "broker", "broker")
	c.set = []string{c.staticVoters(0), fmt.Sprint("offsets.topic.num.partitions=", partitions), "offsets.topic.replication.factor=1"}
	c.format(config.Format{}, 0, 1, 2)
	c.start(0, 1, 2)
	c.createTopic(0, "t")
	c.coordinatorOf(0, 0, "g", -1)
	leaders := map[int32]int{}
	askUntil(c, 0, kmsg.NewPtrMetadataRequest(), func(r *kmsg.MetadataResponse) bool {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if *t.Topic == types.ConsumerOffsetsTopic {
					leaders[p.Partition] = int(p.Leader)
				}
			}
		}
		return len(leaders) == partitions
	})
	var group string
	home, former := 0, 0
	for i := 0; home == former; i++ {
		if group = fmt.Sprint(i, "-billing"); i == 1000 {
			t.Fatalf("all partners have the same leader: %v", leaders)
		}
		home, former = leaders[runtime.PartitionFor(group, partitions)], leaders[runtime.FormerPartitionFor(group, partitions)]
	}
	segment := fmt.Sprintf("/data/%s-%d/%020d.log", types.ConsumerOffsetsTopic, runtime.FormerPartitionFor(group, partitions), 0)
	askUntil(c, former, kmsg.NewPtrMetadataRequest(), func(*kmsg.MetadataResponse) bool {
		_, err := c.disks[former].Stat(segment)
		return err == nil
	})
	for id := 2; id >= 0; id-- {
		c.stop(id)
	}
	b := record.NewBuilder(record.BuilderOptions{ProducerID: -1})
	b.Append(1, (&kmsg.OffsetCommitKey{Version: 1, Group: group, Topic: "t"}).AppendTo(nil), (&kmsg.OffsetCommitValue{Version: 3, Offset: 60}).AppendTo(nil))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	f, err := c.disks[former].OpenReadWrite(segment, false)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt(batch, 0)
	if err := errors.Join(err, f.Close(), c.disks[former].Remove("/data/.kafka_cleanshutdown")); err != nil {
		t.Fatal(err)
	}
	c.start(0, 1, 2)
	if offset, _ := c.committed(home, group, false, true); offset != 60 {
		t.Errorf("the first answer is %d, want 60", offset)
	}
	c.nodes[former].logs.find(t, `(moved groups that release 0.1.0)`)
}
