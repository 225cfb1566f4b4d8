package log

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

var replicaSeed = flag.Uint64("replicas.seed", 0, "play only this seed of TestReplicasOnRealLogs")

// TestReplicasOnRealLogs plays a partition with three replicas on real logs in memory, with the
// cleaner, the journal and retention. Leaders change, so followers truncate. Processes are
// killed, lose power or run short of space and descriptors at any operation, and disks are
// replaced. No replica may lose what it has called durable, and each must serve what was
// committed. Followers have wrong clocks, and no log start rises but by the leader's word. Where nothing is
// compacted, some elections are unclean, and half of those partitions commit records before their fsync. A
// follower then sets aside the committed records that it cuts, and it never refuses a cut.
//
// SOAK_CHECKS is the number of seeds.
func TestReplicasOnRealLogs(t *testing.T) {
	seeds, err := strconv.ParseUint(os.Getenv("SOAK_CHECKS"), 10, 64)
	if err != nil {
		seeds = testkit.Seeds(16)
	}
	first := testkit.Seed(t) << 20
	if *replicaSeed != 0 {
		first, seeds = *replicaSeed, 1
	}
	did := map[string]int{}
	for seed := first; seed < first+seeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newReplicaSet(t, seed, did).play(400) })
	}
	t.Log(did)
	for _, what := range []string{"truncation", "restart", "cleaning", "retention", "journal", "shortage", "crash in a step", "gap", "set aside"} {
		if did[what] == 0 && seeds > 1 && !t.Failed() {
			t.Errorf("no seed had a %s", what)
		}
	}
}

// replicaSet is the partition. It plays the parts of the controller and of the replica manager.
type replicaSet struct {
	t        *testing.T
	rng      *rand.Rand
	cfg      config.TopicConfig
	nowMs    int64
	replicas [3]*testReplica
	leader   *testReplica
	epoch    int32
	history  fullLog
	events   []string
	did      map[string]int

	strict     bool  // only fsynced records count
	cleanSince int32 // the epoch of the last unclean election
}

func newReplicaSet(t *testing.T, seed uint64, did map[string]int) *replicaSet {
	s := &replicaSet{t: t, rng: rand.New(rand.NewPCG(seed, 0)), cfg: testConfig(), nowMs: day0, did: did}
	s.cfg.SegmentBytes, s.cfg.DeleteRetentionMs, s.cfg.MinCleanableDirtyRatio = 300+s.rng.IntN(600), 1000, 0
	s.cfg.CleanupCompact, s.cfg.CleanupDelete = seed%4 != 0, seed%2 == 0
	s.strict = seed%8 != 4
	s.cfg.RetentionMs, s.cfg.RetentionBytes = 20_000, 1000+s.rng.Int64N(3000)
	s.cfg.FileDeleteDelayMs = 1000 * s.rng.Int64N(2)
	for id := range s.replicas {
		s.replicas[id] = &testReplica{id: id, inSync: true}
		s.boot(s.replicas[id], vfs.NewMem())
	}
	s.elect(s.replicas[0])
	t.Cleanup(func() {
		for _, r := range s.replicas {
			_ = r.stop(false)
		}
	})
	return s
}

func (s *replicaSet) note(format string, args ...any) {
	s.events = append(s.events, fmt.Sprintf(format, args...))
}

func (s *replicaSet) fail(r *testReplica, format string, args ...any) {
	s.t.Helper()
	s.t.Fatalf("replica %d: %s\nits log says:\n%s\nthe events:\n%s", r.id, fmt.Sprintf(format, args...), r.logged,
		strings.Join(s.events, "\n"))
}

func (s *replicaSet) play(steps int) {
	for range steps {
		s.step(s.replicas[s.rng.IntN(len(s.replicas))])
	}
	for _, r := range s.replicas {
		r.disk.heal()
	}
	for range 2 { // the second round tells the followers the last high watermark
		for _, r := range s.replicas {
			s.catchUp(r)
		}
	}
	for _, r := range s.replicas {
		s.check(r)
	}
}

func (s *replicaSet) step(r *testReplica) {
	s.nowMs += s.rng.Int64N(200)
	for _, r := range s.replicas {
		r.now.Store(s.nowMs)
	}
	switch n := s.rng.IntN(100); {
	case n < 20:
		s.try(s.leader, "write", s.write)
	case n < 28:
		s.try(s.leader, "end a transaction", s.endTransaction)
	case n < 58:
		s.try(r, "fetch", func() error { return s.fetch(r) })
	case n < 68:
		s.try(r, "sync", func() error { return s.sync(r) })
	case n < 75:
		s.try(r, "clean", func() error { return s.clean(r) })
	case n < 78:
		s.try(r, "checkpoint", r.m.Checkpoint)
	case n < 81:
		s.try(r, "background work", func() error { r.m.dirs[0].tick(s.nowMs); return nil })
	case n < 85:
		s.try(r, "retention", func() error { return s.retain(r) })
	case n < 86 && s.cfg.CleanupDelete:
		s.try(s.leader, "delete records", s.deleteRecords)
	case n < 90 && !r.inSync && !s.cfg.CleanupCompact && !r.cutting && r.l.LogEndOffset() > r.l.LogStartOffset():
		s.electUncleanly(r)
	case n < 90:
		s.changeLeader(r)
	case n < 92:
		s.crash(r)
	case n < 93:
		s.stopCleanly(r)
	case n < 95 && r != s.leader && len(s.inSync()) > 2:
		s.dropOut(r)
	case n < 96:
		s.catchUp(r)
	default:
		s.check(r)
	}
}

func (s *replicaSet) inSync() (in []*testReplica) {
	for _, r := range s.replicas {
		if r.inSync {
			in = append(in, r)
		}
	}
	return in
}

// dropOut takes a follower out of the ISR, and may give it a new disk.
func (s *replicaSet) dropOut(r *testReplica) {
	s.note("%d leaves the ISR", r.id)
	r.inSync, r.away = false, s.rng.IntN(40)
	if s.rng.IntN(2) == 0 {
		s.note("%d gets a new disk", r.id)
		_ = r.stop(false)
		r.promised = 0
		r.committed = 0
		s.boot(r, vfs.NewMem())
	}
}

// changeLeader elects r if it is in sync. What it lacks of the old leader's log is gone.
func (s *replicaSet) changeLeader(r *testReplica) {
	if r.inSync {
		s.epoch++
		s.elect(r)
	}
}

// electUncleanly lets r lead whatever it lacks.
func (s *replicaSet) electUncleanly(r *testReplica) {
	s.note("an unclean election")
	s.epoch++
	s.cleanSince = s.epoch
	for _, other := range s.replicas {
		other.inSync = other == r
	}
	r.away = 0
	r.disk.heal()
	s.must(r, "flush", r.l.Flush)
	s.history.committed = r.l.SetHighWatermark(r.l.LogEndOffset())
	s.elect(r)
}

func (s *replicaSet) elect(r *testReplica) {
	r.disk.heal()
	for _, other := range s.replicas {
		other.mayMissDeletions = !other.inSync && (other.mayMissDeletions || r != s.leader)
	}
	s.leader = r
	s.note("%d leads in epoch %d from offset %d", r.id, s.epoch, r.l.LogEndOffset())
	if end := r.l.LogEndOffset(); end < s.history.committed {
		s.fail(r, "it is in sync and ends at %d, but %d was committed", end, s.history.committed)
	}
	s.history.newEpoch(r.l.LatestEpoch(), r.l.LogEndOffset())
	if err := r.l.AssignLeaderEpoch(s.epoch); err != nil {
		s.fail(r, "%v", err)
	}
	for _, r := range s.replicas {
		r.reported, r.compared = 0, false
	}
}

func (s *replicaSet) write() error {
	batch, commit := s.history.draw(s.rng, s.nowMs)
	info, err := s.leader.l.AppendAsLeader(AppendInput{Records: batch, LeaderEpoch: s.epoch, ProduceVersion: 9})
	if err == nil {
		s.note("  %d to %d", info.FirstOffset, info.LastOffset)
		commit(info.FirstOffset)
	}
	return err
}

func (s *replicaSet) endTransaction() error {
	open := s.history.open()
	if len(open) == 0 {
		return nil
	}
	id := open[s.rng.IntN(len(open))]
	commit := id%2 == 0 // a coordinator has decided before it sends a marker, so one that is sent again is the same
	batch, err := record.Marker{Producer: record.Producer{ID: id, Epoch: 1}, Commit: commit, Version: 2}.Batch(s.nowMs)
	if err != nil {
		return err
	}
	info, err := s.leader.l.AppendAsLeader(AppendInput{Records: batch, LeaderEpoch: s.epoch, Origin: record.OriginCoordinator, TransactionVersion: 2})
	if err == nil {
		s.note("  producer %d at %d, commit: %v", id, info.FirstOffset, commit)
		s.history.add(info.FirstOffset, entry{producer: id, marker: true, commit: commit})
	}
	return err
}

// fetch is one fetch of a follower, by the rules of package partition.
func (s *replicaSet) fetch(r *testReplica) error {
	if r.away > 0 {
		r.away--
		return nil
	}
	if r == s.leader {
		return nil
	}
	leader, l := s.leader.l, r.l
	core := partition.New(partition.Config{NodeID: 1}, r.committed)
	ends := partition.LogEnds{Start: l.LogStartOffset(), End: l.LogEndOffset(), Durable: l.DurableEndOffset()}
	core.BecomeFollower(partition.State{Leader: 2, LeaderEpoch: s.epoch, CleanSince: s.cleanSince, CleanIsComplete: true}, ends)
	if r.compared {
		core.FollowerAppended(ends, 0)
	}
	at, _ := core.NextFetch(l)
	answer := partition.FetchAnswer{LogStart: leader.LogStartOffset()}
	answer.Diverging, answer.Code = partition.Divergence(leader, answer.LogStart, at.Offset, at.LastEpoch)
	if answer.Diverging == nil && (at.Offset < answer.LogStart || at.Offset > leader.LogEndOffset()) {
		answer.Code = kerrors.OffsetOutOfRange
	}
	r.mayMissDeletions = r.mayMissDeletions && !r.inSync && ends.End > ends.Start
	answer.Compacted = r.mayMissDeletions && answer.Code == kerrors.None && answer.Diverging == nil && s.leaderLacksRecords(at.Offset)
	if answer.Diverging != nil {
		answer.OnlyGap = !s.hasRecords(r, answer.Diverging.EndOffset, r.committed)
	}
	next := core.Fetched(at, answer, l)
	s.note("  at %d after epoch %d: %s %d", at.Offset, at.LastEpoch, next.Action, next.Offset)
	switch next.Action {
	case partition.Truncate:
		s.did["truncation"]++
		r.cutting, r.compared, r.promised = true, false, min(r.promised, next.Offset, s.history.committed)
		err := s.truncate(r, next, answer)
		// DeleteRecords or an unclean election may have put the offset within a batch, which goes whole.
		if next.Offset == answer.LogStart || s.cleanSince > 0 {
			r.promised = min(r.promised, l.LogEndOffset())
		}
		return err
	case partition.Recopy:
		r.cutting, r.compared, r.promised = true, false, 0
		return l.TruncateTo(next.Offset)
	case partition.Restart:
		s.did["restart"]++
		r.cutting, r.compared, r.promised = true, false, 0
		return l.TruncateFullyAndStartAt(next.Offset)
	case partition.AppendRecords:
		return s.copy(r, at)
	}
	return fmt.Errorf("%s at offset %d", next.Action, at.Offset)
}

func (s *replicaSet) hasRecords(r *testReplica, from, upper int64) (found bool) {
	r.disk.calm(func() {
		var err error
		if found, err = r.l.HasRecords(from, upper); err != nil {
			s.fail(r, "look for records from %d: %v", from, err)
		}
	})
	return found
}

// truncate checks that the first committed batch which a follower cuts lies aside afterwards, unless its disk was full.
func (s *replicaSet) truncate(r *testReplica, step partition.Step, answer partition.FetchAnswer) error {
	var batch record.Batch
	if from := max(step.Offset, r.l.LogStartOffset(), answer.LogStart); from < r.committed && !answer.OnlyGap {
		data, _ := s.read(r, ReadInput{StartOffset: from, UpperBound: r.committed})
		batch, _ = record.Parse(data)
	}
	var err error
	if step.SetAside {
		err = r.l.SetAsideAndTruncateTo(step.Offset)
	} else {
		err = r.l.TruncateTo(step.Offset)
	}
	if batch != nil && err == nil && !r.disk.refused {
		s.did["set aside"]++
		if !bytes.Contains(bytesAside(s.t, r.disk.mem, "/data"), batch) {
			s.fail(r, "the committed batch at %d is gone", batch.BaseOffset())
		}
	}
	return err
}

// copy is a fetch whose position the leader accepts.
func (s *replicaSet) copy(r *testReplica, at partition.FetchPosition) error {
	leader, l := s.leader.l, r.l
	r.reported, r.compared = s.position(r), true
	r.inSync = r.inSync || r.reported >= max(s.history.committed, s.epochStart())
	s.commit()
	data, _ := s.read(s.leader, ReadInput{StartOffset: at.Offset, UpperBound: leader.LogEndOffset()})
	if len(data) > 0 {
		if base := record.Batch(data).BaseOffset(); base > at.Offset {
			s.did["gap"]++
		} else if base < at.Offset {
			r.cutting, r.promised = true, 0 // an empty log moves back to the start of the batch
		}
		if _, err := l.AppendAsFollower(data, s.epoch); err != nil {
			return err
		}
	}
	hw := l.SetHighWatermark(max(l.HighWatermark(), min(leader.HighWatermark(), s.position(r))))
	return l.IncrementLogStartOffset(min(leader.LogStartOffset(), hw))
}

// position returns the offset below which the records of r count for a commit.
func (s *replicaSet) position(r *testReplica) int64 {
	if s.strict {
		return r.l.DurableEndOffset()
	}
	return r.l.LogEndOffset()
}

func (s *replicaSet) epochStart() int64 {
	_, end := s.leader.l.EndOffsetForEpoch(s.epoch - 1)
	return end
}

// commit raises the high watermark to what all replicas in sync have.
func (s *replicaSet) commit() {
	s.leader.reported = s.position(s.leader)
	hw := s.leader.reported
	for _, r := range s.inSync() {
		hw = min(hw, r.reported)
	}
	hw = s.leader.l.SetHighWatermark(max(hw, s.leader.l.HighWatermark()))
	s.history.committed = max(s.history.committed, hw)
}

func (s *replicaSet) sync(r *testReplica) error {
	if d, before := r.m.dirs[0], r.l.DurableEndOffset(); s.rng.IntN(3) > 0 {
		d.disk.Appended(&r.l.entry, 0, scheduler.Awaited)
		if err := d.runRound(); err != nil {
			return err
		}
		if r.l.DurableEndOffset() > before {
			s.did["journal"]++
			return nil
		}
	}
	return r.l.Flush()
}

func (s *replicaSet) clean(r *testReplica) error {
	r.l.KeepTombstones(len(s.inSync()) < len(s.replicas))
	if s.rng.IntN(2) == 0 {
		r.l.Producers().RemoveExpired(s.nowMs + 1<<40)
	}
	for runs := 0; r.m.cleaner.CleanNext(); runs++ {
		if s.did["cleaning"]++; runs == 10 {
			s.fail(r, "the cleaner does not come to an end")
		}
	}
	return nil
}

func (s *replicaSet) retain(r *testReplica) error {
	if r != s.leader {
		before := r.l.LogStartOffset()
		_, err := r.l.DeleteOldSegments(s.nowMs + s.rng.Int64N(1<<30))
		if start := r.l.LogStartOffset(); start != before {
			s.fail(r, "its own retention has moved the log start from %d to %d", before, start)
		}
		return err
	}
	n, err := r.l.DeleteOldSegments(s.nowMs)
	s.did["retention"] += n
	s.history.deleted = max(s.history.deleted, r.l.LogStartOffset())
	return err
}

func (s *replicaSet) deleteRecords() error {
	offset := min(s.rng.Int64N(s.leader.l.HighWatermark()*5/4+1), s.leader.l.HighWatermark()) // often all of them
	s.history.deleted, s.history.askedFor = max(s.history.deleted, offset), max(s.history.askedFor, offset)
	return s.leader.l.IncrementLogStartOffset(offset)
}

// catchUp lets r fetch without faults until it has all that the leader has.
func (s *replicaSet) catchUp(r *testReplica) {
	r.away = 0
	r.disk.heal()
	s.leader.disk.heal()
	s.must(s.leader, "flush", s.leader.l.Flush)
	for tries := 0; r != s.leader; tries++ {
		before := r.reported
		s.must(r, "catch up", func() error { return s.fetch(r) })
		s.must(r, "flush", r.l.Flush)
		if end := s.leader.l.LogEndOffset(); r.compared && before == end && r.l.LogEndOffset() == end {
			return
		}
		if tries == 1000 {
			s.fail(r, "it stays at %d, and the leader is at %d", r.l.LogEndOffset(), s.leader.l.LogEndOffset())
		}
	}
}
