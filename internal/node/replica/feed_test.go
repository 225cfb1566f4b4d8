package replica

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// idlePartitions is how many partitions do nothing in the tests that count which ones are looked at.
const idlePartitions = 1000

func manyPartitions(n int, leader int32) (records []recordschema.MetadataRecord, all []FetchPartition) {
	for id := range int32(n) {
		records, all = append(records, sharedPartition(id, leader, true, false)), append(all, fetchPart(tpID("t", topicID(1), id), 0))
	}
	return records, all
}

// session is a follower's end of a feed.
type session struct {
	*leaderRig
	step FeedStep
	gone chan struct{}
}

func (r *leaderRig) session(all []FetchPartition) *session {
	s := &session{leaderRig: r, step: FeedStep{ReplicaID: 2, ReplicaEpoch: 22, SessionID: 7}, gone: make(chan struct{})}
	release(r.fetchAll(s.request(0, all...)))
	return s
}

func (s *session) request(maxWaitMs int32, changed ...FetchPartition) *FetchInput {
	s.step.SessionEpoch++
	in := followerFetch(maxWaitMs, changed...)
	var whole bool
	if in.Feed, whole = s.m.OpenFeed(1, s.gone, s.step); whole != (s.step.SessionEpoch == 1) {
		s.t.Fatalf("request %d has to be whole: %v", s.step.SessionEpoch, whole)
	}
	return in
}

func TestLeaderLooksOnlyAtPartitionsThatChange(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	records, all := manyPartitions(idlePartitions, self)
	r.apply(records...)
	s, read := r.session(all), 0
	r.fetchAll(s.request(0))
	for offset := range int64(10) {
		answered := make(chan []FetchResult, 1)
		if r.m.Fetch(s.request(600_000, fetchPart(first, offset)), func(res []FetchResult) { answered <- res }) == nil {
			t.Fatal("the fetch does not wait")
		}
		r.write(1)
		res := <-answered
		if read += len(res); len(r.values(&res[0])) != 1 {
			t.Fatalf("offset %d is not sent", offset)
		}
	}
	if read != 10 {
		t.Errorf("10 fetches have read %d partitions", read)
	}

	looked := 0
	count := func(*Partition) bool { looked++; return true }
	r.m.shrinkISRs()
	r.m.ticking.each(count)
	if looked > 1 {
		t.Errorf("the check of the ISRs goes on looking at %d partitions", looked)
	}
	known := recordschema.NewPartitionChange()
	records = nil
	for id := int32(1); id < idlePartitions; id++ {
		known.TopicID, known.PartitionID, known.Directories = topicID(1), id, []types.UUID{r.set.Dirs[0].ID, types.UnassignedDir}
		records = append(records, new(*known))
	}
	r.apply(records...)
	looked = 0
	reports := r.m.Reports()
	if r.m.unreported.each(count); len(reports) != 1 || looked != 1 {
		t.Errorf("%d reports, and the next call looks at %d partitions", len(reports), looked)
	}
}

func TestWaitingFetchLooksOnlyAtThePartitionThatWakesIt(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	records, all := manyPartitions(idlePartitions, self)
	r.apply(records...)
	s, answered := r.session(all), make(chan []FetchResult, 1)
	r.m.waker.close() // the test checks the fetch itself
	op := r.m.Fetch(s.request(600_000, all...), func(res []FetchResult) { answered <- res })
	if op == nil {
		t.Fatal("the fetch does not wait")
	}
	op.parts[1].leaderEpoch++ // a look at this one would end the wait
	for range 3 {
		r.m.waker.wake(op.parts[0].p)
		if op.Ready() || len(op.checking) != 1 {
			t.Fatalf("it has looked at other partitions; %d have changed", len(op.checking))
		}
	}
	r.write(1)
	r.m.complete(op.parts[0].p)
	if res := <-answered; len(r.values(&res[0])) != 1 {
		t.Error("the record is not sent")
	}
}

func TestFeedTellsALogStartThatRetentionHasRaised(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	records, all := manyPartitions(100, self)
	r.apply(records...)
	r.write(1)
	all[0].FetchOffset = 1
	s := r.session(all)
	r.fetchAll(s.request(0))
	if err := r.m.table.Load().get("t", 0).view.Load().log.IncrementLogStartOffset(1); err != nil {
		t.Fatal(err)
	}
	r.now.Add(sweepMs)
	if res := r.fetchAll(s.request(0)); len(res) != 1 || res[0].LogStartOffset != 1 {
		t.Errorf("%+v", res)
	}
}

func TestCheckpointOfHighWatermarksLooksOnlyAtThoseThatChange(t *testing.T) {
	r := newRig(t, vfs.NewMem())
	r.opts.Config.HighWatermarkCheckpointIntervalMs = 1 << 40
	defer r.start().stop(false)
	r.topic("t", topicID(1), 100, 0)
	r.m.checkpointChanges()
	r.mustProduce(-1, first, batchOf(t, 1, "x"))
	looked := 0
	r.m.checkpoints.unsaved.each(func(*Partition) bool { looked++; return true })
	if r.m.checkpoints.recount.Load() || looked != 1 {
		t.Errorf("it will look at %d partitions, or at all", looked)
	}
	r.m.checkpointChanges()
	saved, err := checkpoint.ReadOffsets(r.fs, "/data/"+highWatermarkFile)
	if err != nil || len(saved) != 100 || saved[first.TopicPartition()] != 1 {
		t.Errorf("%v: %v", saved, err)
	}
}

func TestFollowerLooksOnlyAtPartitionsThatChange(t *testing.T) {
	l := newFakeLeader(t, vfs.NewMem())
	l.m.fetchers.close() // the test takes the steps of the fetcher itself
	records, _ := manyPartitions(idlePartitions, 2)
	l.apply(records...)
	f := newFetcher(l.m, source{leader: 2}, context.CancelFunc(func() {}))
	for _, p := range l.m.table.Load().all() {
		p.fetcher.Store(f)
		f.add(p, 0)
	}
	round := func() (planned, named int) {
		f.adopt()
		planned = len(f.due)
		f.plan()
		named = len(f.session.Next().Partitions)
		f.session.Answered(7)
		return planned, named
	}
	if planned, named := round(); planned != idlePartitions || named != idlePartitions {
		t.Fatalf("the first fetch looks at %d partitions and names %d", planned, named)
	}
	f.answered(f.parts[first.Key()], leaderAnswer{records: l.records(0).RecordBatches})
	if planned, named := round(); planned != 1 || named != 1 {
		t.Errorf("after one record, a fetch looks at %d partitions and names %d", planned, named)
	}
}

func TestIdleFetchesOfAllFetchersEndTogether(t *testing.T) {
	r := newLeaderRig(t, func(r *rig) { r.opts.Config.FetchWaitMaxMs = 500 })
	const beginMs = 1000 * steadyStartMs // a multiple of the wait
	for leader, afterMs := range []int64{0, 1, 320, 499} {
		r.now.Store(beginMs + afterMs)
		f := newFetcher(r.m, source{leader: int32(2 + leader)}, func() {})
		if endMs := afterMs + f.plan().Milliseconds(); endMs != 500 {
			t.Errorf("a fetch that begins after %d ms ends after %d", afterMs, endMs)
		}
	}
	if wait := alignedWait(beginMs+30_320, 60_000); wait.Milliseconds() != 59_680 {
		t.Errorf("with replica.fetch.wait.max.ms=60000 a fetch waits %v", wait)
	}
	if wait := alignedWait(beginMs, 0); wait != 0 {
		t.Errorf("with replica.fetch.wait.max.ms=0 a fetch waits %v", wait)
	}
}

func TestNewTopicCopiesLittleOfTheTable(t *testing.T) {
	edit := editTable(&table{})
	for i := range 30_000 {
		edit.put(&Partition{tp: tpID(number(i), topicID(1), 0)})
	}
	edit = editTable(edit.table())
	edit.put(&Partition{tp: first})
	copied := 0
	for i, shard := range edit.next.shards {
		if edit.copied[i] {
			copied += len(shard)
		}
	}
	if copied > 300 || len(edit.table().all()) != 30_001 {
		t.Errorf("%d topics were copied", copied)
	}
}

// The leader has not looked at the partition for longer than the lag limit, but its follower was there.
func TestFirstRecordAfterALongRestShrinksNoISR(t *testing.T) {
	for _, fetches := range []bool{true, false} {
		r := newLeaderRig(t, func(r *rig) { r.opts.Config.LagTimeMaxMs = 1000 })
		records, all := manyPartitions(2, self)
		r.apply(records...)
		s := r.session(all)
		r.fetchAll(s.request(0))
		if r.now.Add(2000); fetches {
			r.fetchAll(s.request(0))
		}
		r.write(1)
		r.m.shrinkISRs()
		p := r.m.table.Load().get("t", 0)
		p.step(func(c *partition.Core, now int64) partition.Effects {
			// A proposal that is open keeps the next one from being made.
			if fx := c.Tick(now + 10_000); (fx.Alter != nil) != fetches {
				t.Errorf("the follower fetches: %v, and is still in the ISR: %v", fetches, fx.Alter != nil)
			}
			return partition.Effects{}
		})
	}
}

func TestFeedEndsWithItsConnection(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	records, all := manyPartitions(1, self)
	r.apply(records...)
	s := r.session(all)
	answered := make(chan []FetchResult, 1)
	op := r.m.Fetch(s.request(600_000), func(res []FetchResult) { answered <- res })
	if second, whole := r.m.OpenFeed(1, s.gone, s.step); second != nil || !whole {
		t.Error("two requests use one feed")
	}
	close(s.gone)
	op.Abandon()
	<-answered
	eventually(t, "the partition to forget the feed", func() bool { return len(r.m.table.Load().get("t", 0).feeds()) == 0 })
}

// Whatever happens, and however little fits a response, a follower gets all that full fetches would get.
func TestPropertyFeedMissesNothing(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		const n = 4
		r := newLeaderRig(t, func(*rig) {})
		records, all := manyPartitions(n, self)
		r.apply(records...)
		s := r.session(append([]FetchPartition(nil), all...))
		var changed []FetchPartition
		var heard [n][2]int64 // log start and high watermark
		fetch := func(keep bool) {
			in := s.request(0, changed...)
			in.MaxBytes, changed = 1, nil
			for _, res := range r.fetchAll(in) {
				id := res.Partition
				if got := len(r.values(&res)); got > 0 && keep {
					all[id].FetchOffset += int64(got)
					changed = append(changed, all[id])
				}
				heard[id] = [2]int64{res.LogStartOffset, res.HighWatermark}
			}
		}
		steps := rapid.IntRange(0, 30).Draw(rt, "steps")
		for range steps {
			id := rapid.Int32Range(0, n-1).Draw(rt, "partition")
			switch action := rapid.IntRange(0, 4).Draw(rt, "action"); action {
			case 0, 1:
				r.mustProduce(1, all[id].TP, batchOf(t, 1, "x"))
			case 2:
				r.m.DeleteRecords(&DeleteRecordsInput{Partitions: []DeleteRecordsPartition{{all[id].TP.TopicPartition(), toHighWatermark}}}, func([]DeleteRecordsResult) {})
			default:
				fetch(action == 3)
			}
		}
		for range steps + 2 {
			fetch(true)
		}
		for id, p := range all {
			l := r.m.table.Load().get("t", int32(id)).view.Load().log
			if end := l.LogEndOffset(); p.FetchOffset != end || heard[id] != [2]int64{l.LogStartOffset(), end} {
				rt.Fatalf("partition %d has [%d, %d); the follower is at %d and has heard %v", id, l.LogStartOffset(), end, p.FetchOffset, heard[id])
			}
		}
	})
}
