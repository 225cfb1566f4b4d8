package log

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// journalRig has three logs and no background work. The test runs the rounds itself.
type journalRig struct {
	*host
	t    *testing.T
	logs [3]*Log
	// written is all that a log may contain after a crash, and it must contain the first
	// promised records of that.
	written  [3][]string
	promised [3]int64
	values   int
	staysNew bool // create fsyncs no more than a broker does
	removing bool // a crash now may look like a loss
}

func smallJournal(o *ManagerOptions) { o.Config.JournalBytes = 8 << 10 }

func partitionN(p int) types.TopicPartition {
	return types.TopicPartition{Topic: "t", Partition: int32(p)}
}

func newJournalRig(t *testing.T, fs vfs.FS, tune ...func(*ManagerOptions)) *journalRig {
	t.Helper()
	cfg := testConfig()
	cfg.SegmentBytes = 2000
	r := &journalRig{t: t, host: mustStart(t, fs, cfg, append(tune, smallJournal)...)}
	r.quiet()
	for p := range r.logs {
		r.create(p)
	}
	return r
}

func (r *journalRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *journalRig) create(p int) {
	var err error
	r.logs[p], err = r.m.Create(partitionN(p), testID, r.cfg)
	r.must(err)
	if r.staysNew {
		r.m.SyncNames()
		return
	}
	r.must(r.logs[p].Flush())
}

// append writes batches of one size, so that a stale tail would fit.
func (r *journalRig) append(partitions ...int) {
	for _, p := range partitions {
		r.values++
		value := fmt.Sprintf("%0150d", r.values)
		r.written[p] = append(r.written[p], fmt.Sprintf("%d:%s", len(r.written[p]), value))
		_, err := appendValues(r.logs[p], day0, value)
		r.must(err)
	}
}

// round does not fsync the logs that the journal has refused.
func (r *journalRig) round() error {
	err := r.m.dirs[0].runRound()
	for p, l := range r.logs {
		r.promised[p] = l.DurableEndOffset()
	}
	return err
}

func (r *journalRig) commit(partitions ...int) {
	r.append(partitions...)
	r.must(r.round())
}

func (r *journalRig) remove(p int, from int64, how func() error) {
	r.removing, r.promised[p] = true, min(r.promised[p], from)
	r.must(how())
	r.removing, r.written[p] = false, r.written[p][:from]
}

func (r *journalRig) randomStep(rng *rand.Rand) {
	p := rng.IntN(len(r.logs))
	switch l := r.logs[p]; rng.IntN(16) {
	case 0:
		r.must(r.m.Checkpoint())
	case 1:
		to := max(0, l.LogEndOffset()-1-rng.Int64N(3))
		r.remove(p, to, func() error { return l.TruncateTo(to) })
	case 2:
		r.remove(p, 0, func() error { defer r.create(p); return r.m.Delete(l.tp) })
	case 3, 4, 5:
		r.append(p)
		r.must(l.Flush())
	default:
		r.commit(p, rng.IntN(len(r.logs)))
	}
}

// check starts from what a crash has left, and returns how much came from the journal.
func (r *journalRig) check(left vfs.FS) (restoredBytes int64, err error) {
	h, err := start(left, r.cfg)
	if err != nil {
		return 0, err
	}
	defer func() { _ = h.stop(false) }()
	for p, written := range r.written {
		var got []string
		if l, ok := h.m.Get(partitionN(p)); ok {
			got, err = readAll(l, 0, l.LogEndOffset())
			if r.promised[p] > 0 && l.TopicID() != testID {
				err = fmt.Errorf("the topic id is %s", l.TopicID())
			}
		}
		if err != nil || len(got) < int(r.promised[p]) || len(got) > len(written) || !slices.Equal(got, written[:len(got)]) {
			return 0, errors.Join(err, fmt.Errorf("partition %d has %d records, want the first %d to %d that were written\n%s", p, len(got), r.promised[p], len(written), h.logged))
		}
	}
	if h.m.LostRecords().Any() && !r.removing && h.m.SetAsideBatches() == 0 {
		return 0, fmt.Errorf("the start reports lost records:\n%s", h.logged)
	}
	return h.m.dirs[0].restoredBytes.Load(), nil
}

func (r *journalRig) survivesPowerCut(mem *vfs.Mem) {
	r.t.Helper()
	_, err := r.check(mem.CrashClone(vfs.CrashOptions{}))
	r.must(err)
}

func TestJournalSurvivesAPowerCutAfterEveryOperation(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	var (
		r        *journalRig
		mu       sync.Mutex // a checkpoint fsyncs in parallel
		restored int64
	)
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	err := errfs.EachCrash(vfs.NewMem(), func(fs vfs.FS, _ func()) error {
		r = newJournalRig(t, fs)
		r.staysNew = true
		for range 70 {
			r.randomStep(rng)
		}
		return r.stop(true)
	}, func(c errfs.Crash) {
		mu.Lock()
		defer mu.Unlock()
		if r == nil || t.Failed() {
			return
		}
		n, err := r.check(c.Left)
		if restored += n; err != nil {
			t.Errorf("after %s %s, keeping %d%%: %v", c.After.Kind, c.After.Path, c.Percent, err)
		}
	})
	if err != nil || restored == 0 {
		t.Errorf("%d bytes were restored from the journal: %v", restored, err)
	}
}

func TestRestoringSurvivesAnotherPowerCut(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.commit(0, 1, 2)
	r.commit(0, 0, 1)
	r.must(errfs.EachCrash(mem.CrashClone(vfs.CrashOptions{}), func(fs vfs.FS, _ func()) error {
		_, err := r.check(fs)
		return err
	}, func(c errfs.Crash) {
		if _, err := r.check(c.Left); err != nil {
			t.Errorf("after %s %s, keeping %d%%: %v", c.After.Kind, c.After.Path, c.Percent, err)
		}
	}))
}

func TestLogsShareOneFsync(t *testing.T) {
	var synced []string
	mem := vfs.NewMem()
	r := newJournalRig(t, errfs.Wrap(mem, errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind == errfs.Sync {
			synced = append(synced, op.Path)
		}
	}}))
	r.commit(0) // creates the file
	synced = nil
	r.commit(0, 1, 2, 2)
	if !slices.Equal(synced, []string{"/data/journal.1"}) || r.promised != [3]int64{2, 1, 2} {
		t.Errorf("the fsyncs of %v made the logs durable up to %v", synced, r.promised)
	}
	r.survivesPowerCut(mem)
}

func TestJournalKeepsFewFilesOpen(t *testing.T) {
	r := newJournalRig(t, vfs.NewMem(), func(o *ManagerOptions) { o.MaxJournaledLogs = 2 })
	if r.commit(0, 1, 2); r.promised != [3]int64{1, 1, 0} {
		t.Errorf("the journal made the logs durable up to %v", r.promised)
	}
}

// Apache Kafka and older releases do not know the journal.
func TestCleanStopLeavesNoJournal(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.commit(0, 1, 2)
	r.must(r.stop(true))
	names, err := mem.CrashClone(vfs.CrashOptions{}).List("/data")
	if err != nil || strings.Contains(fmt.Sprint(names), "journal") {
		t.Errorf("%v, %v", names, err)
	}
	r.survivesPowerCut(mem)
}

// After a crash, Apache Kafka has run on the directory and has stopped cleanly.
func TestJournalBesideTheMarkOfACleanStopIsDropped(t *testing.T) {
	const path = "/data/journal.1"
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.commit(0, 1, 2)
	ignored := contentOf(mem, path)
	r.must(r.stop(true))
	replaceFile(t, mem, path, ignored)
	if restored, err := r.check(mem); err != nil || restored != 0 {
		t.Errorf("the start has restored %d bytes: %v", restored, err)
	}
}

// The scheduler's fsync fails, and a checkpoint comes before the directory is offline. Its own
// fsync would succeed, but the journal has the only copy.
func TestJournalIsKeptAfterAFailedFsync(t *testing.T) {
	mem, fail := vfs.NewMem(), false
	r := newJournalRig(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if !fail || op.Kind != errfs.Sync {
			return nil
		}
		fail = false
		mem.DropDirty(op.Path)
		return &errfs.Fault{Err: syscall.EIO}
	}}))
	r.commit(0, 0)
	fail = true
	if err := r.logs[0].Sync(); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	wantCode(t, r.m.Checkpoint(), kerrors.KafkaStorageError)
	_ = r.stop(true)
	r.survivesPowerCut(mem)
}

func TestDamagedJournalIsReportedAsALoss(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.commit(0)
	r.commit(1)
	left := mem.CrashClone(vfs.CrashOptions{})
	f, err := left.OpenReadWrite("/data/journal.1", false)
	r.must(err)
	_, err = f.WriteAt([]byte("rot"), 200)
	r.must(err)
	h := mustStart(t, left, r.cfg)
	r.must(h.stop(false))
	if len(h.m.LostRecords().Directories) != 1 || !strings.Contains(h.logged.String(), "journal.1: the journal is damaged at byte 34") {
		t.Errorf("lost records: %v\n%s", h.m.LostRecords().Any(), h.logged)
	}
}

func TestTransactionsAndEpochsAreRestoredFromTheJournal(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	for _, b := range [][]byte{txnBatch(0, 7, 0, ""), txnBatch(1, 7, -1, "commit"), txnBatch(2, 8, 0, "")} {
		_, err := r.logs[0].AppendAsFollower(b, 9)
		r.must(err)
	}
	r.must(r.logs[0].AssignLeaderEpoch(12))
	r.commit(0)
	h := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), r.cfg)
	l := h.log(t)
	if l.SetHighWatermark(4) != 4 || l.LastStableOffset() != 2 || l.LatestEpoch() != 12 {
		t.Errorf("end %d, stable %d, epoch %d; want 4, 2, 12", l.LogEndOffset(), l.LastStableOffset(), l.LatestEpoch())
	}
	r.must(h.stop(true))
}

func TestAbortMarkerStaysOutOfTheJournal(t *testing.T) {
	r := newJournalRig(t, vfs.NewMem())
	for at := int64(0); at < 4; at += 2 { // the second abort creates no file
		_, err := r.logs[0].AppendAsFollower(slices.Concat(txnBatch(at, 7+at, 0, ""), txnBatch(at+1, 7+at, -1, "abort")), 9)
		if r.must(errors.Join(err, r.round())); r.promised[0] != at {
			t.Errorf("the marker at %d is durable without its index entry", at+1)
		}
		r.must(r.logs[0].Flush())
	}
}

// roll commits records to the first log until it has a second segment.
func (r *journalRig) roll() {
	for r.logs[0].SegmentCount() < 2 {
		r.commit(0)
	}
}

func TestJournalFillsAHoleWithoutRecoveryPoints(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.roll()
	r.must(errors.Join(mem.SyncDir(r.logs[0].Path()), mem.Remove("/data/"+checkpoint.RecoveryPointFile), mem.SyncDir("/data")))
	r.survivesPowerCut(mem)
}

func TestRetentionTakesASegmentDuringItsFsync(t *testing.T) {
	mem, retain := vfs.NewMem(), func() {}
	r := newJournalRig(t, errfs.Wrap(mem, errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind == errfs.SyncDir {
			retain()
		}
	}}))
	r.roll()
	l := r.logs[0]
	retain = func() {
		retain = func() {}
		r.must(l.IncrementLogStartOffset(l.SetHighWatermark(r.promised[0])))
		if n, err := l.DeleteOldSegments(day0); n != 1 {
			t.Errorf("%d segments were deleted: %v", n, err)
		}
	}
	r.must(l.Flush())
	h := mustStart(t, mem.CrashClone(vfs.CrashOptions{}), r.cfg)
	if got := h.log(t).LogEndOffset(); got != l.DurableEndOffset() {
		t.Errorf("the log ends at %d, and was durable up to %d", got, l.DurableEndOffset())
	}
	r.must(h.stop(true))
}

func TestJournalWaitsForRoomToRestore(t *testing.T) {
	mem := vfs.NewMem()
	r := newJournalRig(t, mem)
	r.commit(0, 1)
	left := mem.CrashClone(vfs.CrashOptions{})
	left.SetCapacity(1)
	if _, err := r.check(left); !strings.Contains(fmt.Sprint(err), "keep journal.0") {
		t.Errorf("on a full disk: %v", err)
	}
	left.SetCapacity(0)
	r.survivesPowerCut(left)
}

func TestWhenTheJournalFails(t *testing.T) {
	for name, c := range map[string]struct {
		op      errfs.Kind
		err     error
		offline bool
	}{
		"no descriptor":      {errfs.Create, syscall.EMFILE, false},
		"full disk":          {errfs.Write, syscall.ENOSPC, false},
		"full disk at fsync": {errfs.Sync, syscall.ENOSPC, true},
		"broken disk":        {errfs.Write, syscall.EIO, true},
	} {
		t.Run(name, func(t *testing.T) {
			var failing atomic.Bool
			mem, offline := vfs.NewMem(), make(chan bool, 10)
			h := mustStart(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				if (failing.Load() || c.op == errfs.Create) && op.Kind == c.op && strings.Contains(op.Path, "journal") {
					return &errfs.Fault{Err: c.err}
				}
				return nil
			}}), testConfig(), func(o *ManagerOptions) {
				o.OnDurable = func(*Log) { offline <- false }
				o.OnDirOffline = func(*logdir.Dir, error) { offline <- true }
			})
			defer func() { _ = h.stop(false) }()
			r := &journalRig{host: h, t: t, logs: [3]*Log{h.log(t)}}
			r.append(0) // a new log is fsynced itself
			<-offline
			r.append(0)
			<-offline
			failing.Store(true)
			r.append(0)
			went := <-offline
			if r.promised[0] = r.logs[0].DurableEndOffset(); went != c.offline || went != (r.promised[0] == 2) {
				t.Errorf("offline: %v, durable up to %d", went, r.promised[0])
			}
			r.survivesPowerCut(mem)
		})
	}
}

// Each log appends, truncates and cuts the power by itself, beside the scheduler and the
// checkpoints of the others.
func TestJournalUnderConcurrentUse(t *testing.T) {
	mem := vfs.NewMem()
	progress := sync.NewCond(&sync.Mutex{})
	h := mustStart(t, mem, testConfig(), smallJournal, func(o *ManagerOptions) {
		o.OnDurable = func(*Log) { progress.L.Lock(); defer progress.L.Unlock(); progress.Broadcast() }
	})
	t.Cleanup(func() { _ = h.stop(false) })
	for p := range 3 {
		t.Run(fmt.Sprint(p), func(t *testing.T) {
			t.Parallel()
			r := &journalRig{host: h, t: t}
			r.create(p)
			l := r.logs[p]
			for i := range 120 {
				if r.append(p, p); i%7 == 6 {
					to := l.LogEndOffset() - int64(1+i%5)
					r.remove(p, to, func() error { return l.TruncateTo(to) })
				}
				progress.L.Lock()
				for l.DurableEndOffset() < l.LogEndOffset() {
					progress.Wait()
				}
				progress.L.Unlock()
				after := mustStart(t, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: i % 2 * 50, Seed: uint64(i)}), h.cfg)
				back, _ := after.m.Get(l.tp)
				if got, err := readAll(back, 0, back.LogEndOffset()); err != nil || !slices.Equal(got, r.written[p]) {
					t.Fatalf("step %d: %d records are not the %d durable ones: %v", i, len(got), len(r.written[p]), err)
				}
				r.must(after.stop(false))
			}
		})
	}
}
