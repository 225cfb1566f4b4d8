package replica

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// deleteBelow asks to delete records of partition 0 of the topic t.
func (r *rig) deleteBelow(offset int64, timeout time.Duration) <-chan DeleteRecordsResult {
	answer := make(chan DeleteRecordsResult, 1)
	r.m.DeleteRecords(&DeleteRecordsInput{TimeoutMs: int32(timeout.Milliseconds()), Partitions: []DeleteRecordsPartition{
		{TP: types.TopicPartition{Topic: "t"}, Offset: offset},
	}}, func(res []DeleteRecordsResult) { answer <- res[0] })
	return answer
}

// startAfterAPowerCut returns the log start that partition 0 of the topic t would have.
func startAfterAPowerCut(t *testing.T, disk *vfs.Mem) int64 {
	t.Helper()
	r := newRig(t, disk.CrashClone(vfs.CrashOptions{})).start()
	defer r.stop(false)
	l, ok := r.logs.Get(types.TopicPartition{Topic: "t"})
	if !ok {
		t.Fatal("the log is gone")
	}
	return l.LogStartOffset()
}

// withoutRoomForStarts refuses the checkpoint of the log starts while full is set.
func withoutRoomForStarts(disk vfs.FS, full *atomic.Bool) vfs.FS {
	return errfs.Wrap(disk, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if full.Load() && op.Kind == errfs.Create && strings.Contains(op.Path, checkpoint.LogStartFile) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
}

func TestAConfirmedDeletionSurvivesAPowerCut(t *testing.T) {
	for _, durability := range []config.Durability{config.Strict, config.Replicated, config.Relaxed} {
		disk := vfs.NewMem()
		r, cfg := newRig(t, disk), config.DefaultTopicConfig()
		r.cfg["t"] = cfg
		r.start().topic("t", topicID(1), 1, 0)
		r.mustProduce(-1, tpID("t", topicID(1), 0), batchOf(t, 1, "a", "b", "c"))
		r.stop(true)
		cfg.Durability = durability
		r.cfg["t"] = cfg
		r.start().replayAll()
		r.mustProduce(-1, tpID("t", topicID(1), 0), batchOf(t, 1, "d", "e"))
		for _, offset := range []int64{2, 4} {
			// The timeout is for followers, so a lone replica needs none.
			if res := <-r.deleteBelow(offset, 0); res.Code != kerrors.None || res.LowWatermark != offset {
				t.Errorf("%v: %+v", durability, res)
			}
			if got := startAfterAPowerCut(t, disk); got != offset {
				t.Errorf("%v: the log starts at %d after a power cut, want %d", durability, got, offset)
			}
		}
		r.stop(false)
	}
}

func TestADeletionOnAFullDiskIsConfirmedWhenThereIsRoom(t *testing.T) {
	var full atomic.Bool
	disk := vfs.NewMem()
	r := newRig(t, withoutRoomForStarts(disk, &full)).start()
	defer r.stop(false)
	r.topic("t", topicID(1), 1, 0)
	tp := tpID("t", topicID(1), 0)
	r.mustProduce(-1, tp, batchOf(t, 1, "a", "b", "c"))
	full.Store(true)
	if res := <-r.deleteBelow(2, time.Millisecond); res.Code != kerrors.RequestTimedOut {
		t.Errorf("while the log start cannot be saved: %+v", res)
	}
	if res := r.fetchAll(consumerFetch(0, fetchPart(tp, 1)))[0]; res.Code() != kerrors.OffsetOutOfRange {
		t.Errorf("the log start is not raised, so retention frees nothing: %v", res.Code())
	}
	answer := r.deleteBelow(2, time.Minute)
	full.Store(false)
	if res, start := <-answer, startAfterAPowerCut(t, disk); res.Code != kerrors.None || start != 2 {
		t.Errorf("%+v, and the log starts at %d after a power cut", res, start)
	}
}

func TestAFollowerReportsOnlyALogStartThatSurvivesAPowerCut(t *testing.T) {
	var full atomic.Bool
	disk := vfs.NewMem()
	l := newFakeLeader(t, withoutRoomForStarts(disk, &full), waitAnHour)
	l.addPartition(0, 2)
	l.next().answer(l.records(0))
	raised := l.records(0)
	raised.RecordBatches, raised.LogStartOffset = nil, 1
	f := l.awaitDurable(1)
	full.Store(true)
	for range 3 {
		f.answer(raised)
		f = l.next()
		if start := f.Topics[0].Partitions[0].LogStartOffset; start != 0 || f.rests() {
			t.Fatalf("before it is saved, the follower reports the log start %d, and waits %d ms", start, f.MaxWaitMillis)
		}
	}
	full.Store(false)
	for ; f.Topics[0].Partitions[0].LogStartOffset != 1; f = l.next() {
		time.Sleep(time.Duration(f.MaxWaitMillis) * time.Millisecond)
		f.answer()
	}
	if got := startAfterAPowerCut(t, disk); got != 1 {
		t.Errorf("the log starts at %d after a power cut", got)
	}
}

func waitAnHour(o *Options) { o.Config.FetchWaitMaxMs = time.Hour.Milliseconds() }

// rests reports whether a follower with waitAnHour has nothing to hurry for.
func (f receivedFetch) rests() bool { return int64(f.MaxWaitMillis) > time.Hour.Milliseconds()-alignMs }

// A new follower moves back to the start of its first batch. The leader takes it into the ISR only with the
// leader's log start, and says nothing more about an idle partition.
func TestANewFollowerReachesALogStartWithinABatch(t *testing.T) {
	for _, durability := range []config.Durability{config.Strict, config.Relaxed} {
		l, cfg := newFakeLeader(t, vfs.NewMem(), waitAnHour), config.DefaultTopicConfig()
		cfg.Durability = durability
		l.cfg["t"] = cfg
		l.addPartition(0, 2)
		gone, first := l.records(0), l.records(0)
		gone.ErrorCode, gone.RecordBatches, gone.LogStartOffset = int16(kerrors.OffsetOutOfRange), nil, 1
		first.RecordBatches, first.HighWatermark, first.LogStartOffset = batchOf(t, 1, "deleted", "kept"), 2, 1
		record.Batch(first.RecordBatches).SetPartitionLeaderEpoch(0)
		l.next().answer(gone)
		l.next().answer(first)
		idle := 0
		for f := l.next(); f.offset() != 2 || f.Topics[0].Partitions[0].LogStartOffset != 1; f = l.next() {
			if !f.rests() {
				time.Sleep(time.Duration(f.MaxWaitMillis) * time.Millisecond)
			} else if idle++; idle == 3 {
				t.Errorf("%v: the follower rests at offset %d with the log start %d", durability, f.offset(), f.Topics[0].Partitions[0].LogStartOffset)
				break
			}
			f.answer()
		}
	}
}

// Otherwise franz-go takes a new epoch, which aborts the transaction, and then commits only its later records.
func TestARefusedBatchOfATransactionIsNotToldOfDeletedRecords(t *testing.T) {
	r := newRig(t, vfs.NewMem()).start()
	defer r.stop(true)
	r.topic("t", topicID(1), 1, 0)
	tp := tpID("t", topicID(1), 0)
	r.mustProduce(-1, tp, idempotentBatch(t, 7, 1, 0, "a", "b"))
	if res := <-r.deleteBelow(2, time.Minute); res.LowWatermark != 2 {
		t.Fatalf("the deletion returns %+v", res)
	}
	for _, c := range []struct {
		transactional bool
		epoch         int16
		code          kerrors.Code
		logStart      int64
	}{
		{false, 1, kerrors.OutOfOrderSequenceNumber, 2},
		{true, 1, kerrors.OutOfOrderSequenceNumber, -1},
		{true, 0, kerrors.InvalidProducerEpoch, -1},
	} {
		b := record.NewBuilder(record.BuilderOptions{
			HasProducer: true, ProducerID: 7, ProducerEpoch: c.epoch, BaseSequence: 9, Transactional: c.transactional,
		})
		b.Append(1000, nil, []byte("z"))
		batch, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		if res := r.produce(-1, tp, batch); kerrors.CodeOf(res.Err) != c.code || res.LogStartOffset != c.logStart {
			t.Errorf("%+v: the answer has the log start %d and the error %v", c, res.LogStartOffset, res.Err)
		}
	}
}

func TestNoClientSeesALogStartBeforeItIsStored(t *testing.T) {
	var watched atomic.Pointer[Partition]
	seen := make(chan int64, 1)
	r := newRig(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if !strings.Contains(op.Path, checkpoint.LogStartFile) {
			return nil
		}
		if p := watched.Swap(nil); p != nil {
			seen <- p.view.Load().log.LogStartOffset()
		}
		return nil
	}})).start()
	defer r.stop(false)
	r.topic("t", topicID(1), 1, 0)
	r.mustProduce(-1, tpID("t", topicID(1), 0), batchOf(t, 1, "a", "b", "c"))
	watched.Store(r.m.table.Load().get("t", 0))
	res := <-r.deleteBelow(2, 0)
	if start := <-seen; start != 0 || res.LowWatermark != 2 {
		t.Errorf("the log starts at %d while that is being stored, and the answer is %+v", start, res)
	}
}
