package replica

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// Nothing proves that such a follower has the records that were committed in the gap, and not others at the same offsets.
func TestFollowerOutsideTheISRWaitsWhileAGapHidesItsLastEpoch(t *testing.T) {
	for isInSync, want := range map[bool]kerrors.Code{true: kerrors.None, false: kerrors.KafkaStorageError} {
		r := newLeaderRig(t, func(r *rig) {
			r.onGap = func(*log.Log) {}
			cfg := r.cfg["t"]
			cfg.SegmentBytes = 1024
			r.cfg["t"] = cfg
		})
		r.apply(sharedPartition(0, self, isInSync, false))
		for range 3 { // a segment for each epoch
			r.write(1)
			r.changeLeader(topicID(1), 0, self)
		}
		r.stop(true)
		removeAllOfTheLogBut(r.rig, func(name string) bool {
			return strings.HasSuffix(name, segment.LogSuffix) && name != segment.FileName(1, segment.LogSuffix)
		})
		r.start().replayAll()
		position := fetchPart(first, 2)
		position.LastFetchedEpoch = 1
		answer := &r.fetchAll(followerFetch(0, position))[0]
		if r.values(answer); kerrors.Code(answer.ErrorCode) != want || answer.DivergingEpoch != nil {
			t.Errorf("a follower that is in sync: %t gets %v and the diverging epoch %v", isInSync, kerrors.Code(answer.ErrorCode), answer.DivergingEpoch)
		}
	}
}

// oneRecordPerEpoch is a leader's log in which the record at each offset has that number as its epoch.
type oneRecordPerEpoch struct{ end int64 }

func (h oneRecordPerEpoch) LatestEpoch() int32 { return int32(h.end) - 1 }

func (h oneRecordPerEpoch) EndOffsetForEpoch(epoch int32) (int32, int64) {
	return epoch, min(int64(epoch)+1, h.end)
}

func (h oneRecordPerEpoch) answer(t *testing.T, f receivedFetch) {
	asked := f.Topics[0].Partitions[0]
	p := kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark, p.LogStartOffset = h.end, 0
	diverging, _ := partition.Divergence(h, 0, asked.FetchOffset, asked.LastFetchedEpoch)
	switch {
	case diverging != nil:
		p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = diverging.Epoch, diverging.EndOffset
	case asked.FetchOffset < h.end:
		p.RecordBatches = batchOf(t, 1, strings.Repeat("x", 930))
		record.Batch(p.RecordBatches).SetBaseOffset(asked.FetchOffset)
		record.Batch(p.RecordBatches).SetPartitionLeaderEpoch(int32(asked.FetchOffset))
	}
	f.answer(p)
}

// After the first segment has been copied, the newest epoch that the follower knows is not that of its last offset.
func TestFollowerKeepsItsLogEndWhileAGapHidesItsLastEpochs(t *testing.T) {
	leader := oneRecordPerEpoch{end: 5}
	l := newFakeLeader(t, vfs.NewMem())
	cfg := config.DefaultTopicConfig()
	cfg.SegmentBytes = 1024
	l.cfg["t"] = cfg
	l.onGap = func(*log.Log) {}
	shared := sharedPartition(0, 2, false, false)
	shared.LeaderEpoch, shared.EligibleLeaderReplicas = leader.LatestEpoch(), []int32{self}
	l.apply(shared)
	for f := l.next(); f.offset() < leader.end; f = l.next() {
		leader.answer(t, f)
	}
	if err := l.m.table.Load().get("t", 0).view.Load().log.SealAll(); err != nil {
		t.Fatal(err)
	}
	l.stop(true)
	removeAllOfTheLogBut(l.rig, func(name string) bool { return name == segment.FileName(leader.end, segment.LogSuffix) })

	l.start().replayAll()
	f := l.next()
	for !apis.HasTag(&f.UnknownTags, MendsTag) { // sent before the stop
		f = l.next()
	}
	for ; apis.HasTag(&f.UnknownTags, MendsTag); f = l.next() {
		leader.answer(t, f)
	}
	own := l.m.table.Load().get("t", 0).view.Load().log
	if f.offset() != leader.end || own.CheckWhole() != nil {
		t.Fatalf("the follower goes on at offset %d, and lacks %+v", f.offset(), own.Missing())
	}
	for offset := range leader.end {
		if epoch, _ := own.EpochForOffset(offset); int64(epoch) != offset {
			t.Errorf("offset %d has the epoch %d", offset, epoch)
		}
	}
}

// removeAllOfTheLogBut leaves the topic id of a stopped broker's log, and the files that isKept names.
func removeAllOfTheLogBut(r *rig, isKept func(name string) bool) {
	const dir = "/data/t-0/"
	names, _ := r.fs.List(dir)
	for _, name := range names {
		if name != "partition.metadata" && !isKept(name) && r.fs.Remove(dir+name) != nil {
			r.t.Fatalf("%s stays", name)
		}
	}
}
