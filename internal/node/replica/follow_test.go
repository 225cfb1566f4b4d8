package replica

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// The leader's own setting is strict. It says so only after the follower has the record.
func TestRelaxedFollowerFsyncsForAStrictLeader(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	cfg := config.DefaultTopicConfig()
	cfg.Durability = config.Relaxed
	l.cfg["t"] = cfg
	l.addPartition(0, 2)
	l.next().answer(l.records(0))
	waiting := l.next()
	promise := recordschema.NewPartitionChange()
	promise.TopicID, promise.Fsynced = topicID(1), recordschema.FsyncedSet
	l.apply(promise)
	l.apply(&recordschema.ConfigRecord{ResourceType: 2, ResourceName: "t", Name: "retention.ms", Value: new("-1")})
	waiting.answer()

	second := l.records(0)
	record.Batch(second.RecordBatches).SetBaseOffset(1)
	l.awaitDurable(1).answer(second)
	l.awaitDurable(2)
}

// A mirror's leader gets batches that its source has compacted, before they are committed here. A follower that has
// all committed records may be elected, so it must keep them. A leader that has crashed may show a high watermark below
// what it has compacted, so a follower that cannot be elected goes by the epoch.
func TestFollowerOfAMirrorCopiesAnewOnlyIfItLacksCommittedRecords(t *testing.T) {
	for _, tc := range []struct {
		highWatermark int64
		eligible      []int32
		batchEpoch    int32
		goesOnAt      int64
	}{{1, []int32{self}, 0, 6}, {6, []int32{self}, 0, 0}, {0, nil, 0, 0}, {1, nil, 2, 6}} {
		l := newFakeLeader(t, vfs.NewMem())
		cfg := config.DefaultTopicConfig()
		cfg.MirrorSource = "old"
		cfg.MirrorState = mirroring.Following
		l.cfg["t"] = cfg
		l.addPartition(0, 2)
		l.next().answer(l.records(0))
		l.awaitDurable(1)
		away := recordschema.NewPartitionChange()
		away.TopicID = topicID(1)
		away.Leader = -1
		away.ISR = []int32{2}
		away.EligibleLeaderReplicas = tc.eligible
		l.apply(away)
		l.changeLeader(topicID(1), 0, 2)

		afterAGap := l.records(tc.batchEpoch)
		afterAGap.HighWatermark = tc.highWatermark
		record.Batch(afterAGap.RecordBatches).SetBaseOffset(5)
		l.next().answer(afterAGap)
		f := l.next()
		if apis.HasTag(&f.UnknownTags, MendsTag) { // the proof
			f.answer(l.records(0))
			l.next().answer(afterAGap)
			f = l.next()
		}
		if got := f.offset(); got != tc.goesOnAt {
			t.Errorf("%+v: the follower goes on at %d", tc, got)
		}
	}
}

// The leader's log starts within a batch, and its high watermark stays there while it lacks in-sync replicas. A new
// follower moves back to take the whole batch. It joins the ISR only once it has the leader's log start again.
func TestFollowerRegainsALogStartWithinItsFirstBatch(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	l.addPartition(0, 2)
	answer := l.records(0)
	answer.LogStartOffset = 1
	answer.RecordBatches = nil
	answer.ErrorCode = int16(kerrors.OffsetOutOfRange)
	l.next().answer(answer)

	answer.ErrorCode = 0
	answer.RecordBatches = batchOf(t, 1, "deleted", "a", "b")
	record.Batch(answer.RecordBatches).SetPartitionLeaderEpoch(0)
	l.next().answer(answer)
	f := l.awaitDurable(3)
	if hw := l.m.table.Load().get("t", 0).view.Load().log.HighWatermark(); hw != 1 {
		t.Fatalf("the follower's high watermark is %d, so its log start cannot reach 1", hw)
	}
	for ; f.Topics[0].Partitions[0].LogStartOffset != 1; f = l.next() {
		f.answer()
	}
}

// The leader tells its log start once, and takes a follower back into the ISR only with it.
func TestAFollowerOnADeposedBrokerFollowsTheLogStart(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	l.addPartition(0, 2)
	l.next().answer(l.records(0))
	f := l.awaitDurable(1)
	l.m.SetDeposed(true)
	raised := l.records(0)
	raised.RecordBatches, raised.LogStartOffset, raised.HighWatermark = nil, 1, 1
	f.answer(raised)
	l.next()
	if start := l.m.table.Load().get("t", 0).view.Load().log.LogStartOffset(); start != 1 {
		t.Errorf("the log starts at %d", start)
	}
}

func TestLacksRecords(t *testing.T) {
	batch := func(first, last int64, values ...string) []byte {
		b := record.Batch(batchOf(t, 1, values...))
		b.SetBaseOffset(first)
		b[26] = byte(last - first) // the lowest byte of the last offset's delta
		return b
	}
	whole := slices.Concat(batch(5, 6, "a", "b"), batch(7, 7, "c"))
	for name, tc := range map[string]struct {
		batches []byte
		want    bool
	}{
		"no batch":                 {nil, false},
		"whole batches":            {whole, false},
		"an answer that is cut":    {whole[:len(whole)-3], false},
		"a hole before the first":  {batch(6, 6, "b"), true},
		"a hole between two":       {slices.Concat(batch(5, 5, "a"), batch(7, 7, "c")), true},
		"a batch that lost a part": {slices.Concat(whole, batch(8, 9, "d")), true},
	} {
		if got := lacksRecords(tc.batches, 5); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestKIP664_FollowerDescribesItsProducers(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	l.addPartition(0, 2)
	copied := l.records(0)
	copied.RecordBatches = idempotentBatch(t, 5, 0, 0, number(1))
	record.Batch(copied.RecordBatches).SetPartitionLeaderEpoch(0)
	l.next().answer(copied)
	l.awaitDurable(1)
	got := l.m.DescribeProducers([]types.TopicPartition{first.TopicPartition()})[0]
	if got.Code != kerrors.None || len(got.Producers) != 1 || got.Producers[0].ProducerID != 5 {
		t.Errorf("%+v", got)
	}
}
