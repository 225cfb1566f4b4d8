package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func (q *queueNode) setForTopic(name, value string) {
	altered, err := q.admin.AlterTopicConfigs(q.ctx, []kadm.AlterConfig{{Name: name, Value: &value}}, "t")
	q.must(err)
	q.must(altered[0].Err)
}

// The state of a queue is always fsynced, and its records need not be. An attempt counts if the power has gone
// before their fsync.
func TestQueueTrap02_NewRecordsAtOffsetsThatAPowerCutHasFreed(t *testing.T) {
	testkit.Await(t, "a power cut that takes finished records", func(context.Context) error {
		q := newQueueNode(t)
		q.setForTopic("durability", "relaxed")
		q.produce(q.cl, "a", "b")
		w := q.worker("w")
		w.wantFetch("0:a/1", "1:b/1")
		w.acknowledge(0, sharepartition.Accept, sharepartition.Accept)
		left := q.disk.CrashClone(vfs.CrashOptions{})
		q.end(t)
		q.start(left)
		defer q.end(t)
		fresh := kgo.StringRecord("new")
		q.must(q.cl.ProduceSync(q.ctx, fresh).FirstErr())
		if q.worker("next").wantFetch(fmt.Sprint(fresh.Offset, ":new/1")); fresh.Offset == 2 {
			return fmt.Errorf("the log still had %d records", fresh.Offset)
		}
		return nil
	})
}

// restartWithLog restarts the node with the log of t that another disk has, as if that replica were elected. It
// returns the disk as it was in between.
func (q *queueNode) restartWithLog(other *vfs.Mem) *vfs.Mem {
	const dir = "/d/t-0"
	q.end(q.T)
	before := q.disk.CrashClone(vfs.CrashOptions{})
	if other == nil {
		other = before
	}
	names, err := other.List(dir)
	q.must(err)
	q.must(q.disk.RemoveAll(dir))
	q.must(q.disk.MkdirAll(dir))
	for _, name := range names {
		from, err := other.Open(dir + "/" + name)
		q.must(err)
		to, err := q.disk.Create(dir + "/" + name)
		q.must(err)
		_, err = io.Copy(io.NewOffsetWriter(to, 0), io.NewSectionReader(from, 0, 1<<30))
		q.must(errors.Join(err, to.Sync(), to.Close(), from.Close()))
	}
	q.must(q.disk.SyncDir(dir))
	q.start(q.disk)
	return before
}

// One leader lacks b, and the group finishes c at its offset. The next has b, and nothing of that leader's epoch.
func TestQueueTrap02_OlderRecordReturnsToAFinishedOffset(t *testing.T) {
	t.Parallel()
	for _, begun := range []bool{false, true} {
		t.Run(fmt.Sprint("begun=", begun), func(t *testing.T) {
			q := newQueueNode(t)
			defer func() { q.end(t) }()
			acceptA := func() {
				w := q.worker("first")
				w.wantFetch("0:a/1")
				w.acknowledge(0, sharepartition.Accept)
			}
			if q.produce(q.cl, "a"); begun {
				acceptA()
			}
			withoutB := q.restartWithLog(nil)
			q.produce(q.cl, "b")
			withB := q.restartWithLog(withoutB)
			if !begun {
				acceptA()
			}
			q.produce(q.cl, "c")
			w := q.worker("w")
			w.wantFetch("1:c/1")
			w.acknowledge(1, sharepartition.Accept)
			q.restartWithLog(withB)
			q.produce(q.cl, "d")
			q.worker("next").wantFetch("1:b/1", "2:d/1")
		})
	}
}

func TestQueueTrap06_HeldRecordsAreDeletedAndAcknowledged(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "a", "b")
	w := q.worker("w")
	w.wantFetch("0:a/1", "1:b/1")
	q.produce(q.cl, "never seen", "kept")
	var below kadm.Offsets
	below.AddOffset("t", 0, 3, -1)
	deleted, err := q.admin.DeleteRecords(q.ctx, below)
	q.must(err)
	q.must(deleted.Error())
	w.wantFetch("3:kept/1")
	w.acknowledge(0, sharepartition.Accept, sharepartition.Release)
	w.acknowledge(3, sharepartition.Accept)
	if r := q.report(); r.Start != 4 || r.Notes.Expired != 3 || r.Notes.GivenUp != 0 {
		t.Errorf("%+v with %+v", r, r.Notes)
	}
}

func TestQueueTrap07_StartWithinABatch(t *testing.T) {
	q := newQueueNode(t)
	b := record.NewBuilder(record.BuilderOptions{})
	for _, v := range []string{"a", "b", "c"} {
		b.Append(time.Now().UnixMilli(), nil, []byte(v))
	}
	batch, err := b.Build()
	q.must(err)
	produce := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: "t", TopicID: q.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
	testkit.Until(t, "the batch to be written", func() bool {
		resp, err := produce.RequestWith(q.ctx, q.cl.SeedBrokers()[0])
		q.must(err)
		return resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	q.initialize(2, 1)
	w := q.worker("w")
	w.wantFetch("0:a/0", "1:b/1", "2:c/1") // the whole batch is sent
	w.acknowledge(1, sharepartition.Accept, sharepartition.Accept)
	if r := q.report(); r.Start != 3 || r.Waiting != 0 {
		t.Errorf("%+v", r)
	}
}

func TestQueueTrap07_ReleasedRecordIsCompactedAway(t *testing.T) {
	q := newQueueNode(t)
	_, err := q.admin.AlterBrokerConfigs(q.ctx, []kadm.AlterConfig{{Name: "log.cleaner.backoff.ms", Value: new("10")}})
	q.must(err)
	q.setForTopic("min.cleanable.dirty.ratio", "0")
	q.setForTopic("segment.ms", "1")
	put := func(key, value string) { q.must(q.cl.ProduceSync(q.ctx, kgo.KeyStringRecord(key, value)).FirstErr()) }
	put("k", "old")
	put("k", "new")
	w := q.worker("w")
	w.wantFetch("0:old/1", "1:new/1")
	w.acknowledge(0, sharepartition.Release, sharepartition.Accept)
	q.setForTopic("cleanup.policy", "compact")
	var later []string
	var accepts []int8
	testkit.Until(t, "the cleaner", func() bool {
		key := fmt.Sprint(2 + len(later))
		put(key, "x") // which rolls the segment
		later, accepts = append(later, key+":x/1"), append(accepts, sharepartition.Accept)
		cl := q.client(kgo.ConsumeTopics("t"))
		defer cl.Close()
		first := cl.PollRecords(q.ctx, 1).Records()
		return len(first) == 1 && first[0].Offset > 0
	})
	w.wantFetch(later...)
	w.acknowledge(2, accepts...)
	if r := q.report(); r.Start != r.End || r.Notes.GivenUp+r.Notes.Expired != 0 {
		t.Errorf("%+v with %+v", r, r.Notes)
	}
}

// Apache Kafka 4.4.0 has put these queues into these of its 50 partitions. It would not find them in others.
func TestQueueTrap12_StateIsWhereApacheKafkaLooksForIt(t *testing.T) {
	plain := types.UUID{0x05, 0xb9, 0x9a, 0xae, 0xa8, 0x0a, 0x41, 0x8b, 0xb2, 0xd8, 0xf0, 0x92, 0xd8, 0x2b, 0xef, 0x2f}
	withDash := types.UUID{0xde, 0xad, 0xbe, 0xef, 'n', 'e', 'v', 'e', 'r'} // in the base64 of URLs
	for want, k := range map[int32]types.QueueKey{21: {TopicID: plain}, 28: {TopicID: plain, Partition: 7}, 5: {TopicID: withDash}} {
		if k.Group = "2faa3f9-g"; runtime.PartitionFor(k.String(), 50) != want {
			t.Errorf("%s is not in partition %d", k, want)
		}
	}
}
