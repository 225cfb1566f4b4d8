package log

import (
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// rangesOf says which of the offsets of a slipScene a log has.
func rangesOf(l *Log) string {
	return fmt.Sprintf("from %d, without %+v", min(l.LogStartOffset(), 36), l.Missing())
}

// editCase changes the ranges of a slipScene once, after a slip.
type editCase struct {
	slip func(*vfs.Mem)
	do   func(*Log) error
	// freesSpace is set if a full disk must not stop it.
	freesSpace bool
}

func editCases(t *testing.T, s slipScene) map[string]editCase {
	whole := func(*vfs.Mem) {}
	holed := func(fs *vfs.Mem) { removeSegment(t, fs, s.bases[1]) }
	torn := func(fs *vfs.Mem) {
		replaceFile(t, fs, segmentPath(s.bases[1]), contentOf(fs, segmentPath(s.bases[1]))[:100])
	}
	fill := func(l *Log) error { return fillAll(l, slipBatches()) }
	return map[string]editCase{
		"retention": {slip: whole, freesSpace: true, do: func(l *Log) error {
			cfg := *l.Config()
			cfg.RetentionBytes = l.segs.View()[3:].SizeBytes()
			l.Reconfigure(cfg)
			_, err := l.DeleteOldSegments(day0)
			return err
		}},
		"a restart at the end": {slip: holed, freesSpace: true, do: func(l *Log) error { return l.TruncateFullyAndStartAt(36) }},
		"a truncation":         {slip: holed, do: func(l *Log) error { return l.TruncateTo(3) }},
		"a fill":               {slip: holed, do: fill},
		"a repair":             {slip: torn, do: fill},
		"a copy":               {slip: holed, do: func(l *Log) error { return copyOfSlipScene(t, l, 36).Commit() }},
		"an accepted loss": {slip: holed, freesSpace: true, do: func(l *Log) error {
			lacks, err := l.Lacks()
			need(t, err)
			return l.AcceptLoss(lacks)
		}},
	}
}

func TestACrashLeavesTheRangesFromBeforeOrAfterAnEdit(t *testing.T) {
	testkit.WithoutRace(t, manyStarts)
	s := newSlipScene(t, 600, true)
	for name, c := range editCases(t, s) {
		t.Run(name, func(t *testing.T) { c.crashEverywhere(t, s, false) })
		if c.freesSpace {
			t.Run(name+" on a full disk", func(t *testing.T) { c.crashEverywhere(t, s, true) })
		}
	}
}

func (c editCase) crashEverywhere(t *testing.T, s slipScene, isFull bool) {
	mem := s.copy()
	c.slip(mem)
	mem = mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	var edits atomic.Bool
	var before, after string
	var crashes []errfs.Crash
	need(t, errfs.EachCrash(mem, func(fsys vfs.FS, _ func()) error {
		h := startWithPeers(t, errfs.Wrap(fsys, refusingGrowth(mem, func(string) bool { return isFull && edits.Load() })))
		defer h.stop(false)
		l := h.log(t)
		l.SetHighWatermark(36)
		before = rangesOf(l)
		edits.Store(true)
		defer edits.Store(false)
		err := c.do(l)
		after = rangesOf(l)
		if isFull && vfs.IsFull(err) {
			return nil
		}
		return err
	}, func(crash errfs.Crash) {
		isSampled := testkit.Soak() || crash.Percent == 100 || crash.Seed&3 == 1
		if edits.Load() && isSampled && strings.HasPrefix(crash.After.Path+"/", slipDir) {
			crashes = append(crashes, crash)
		}
	}))
	if before == after {
		t.Fatalf("the log still has the offsets %s", before)
	}
	for _, crash := range crashes {
		h := startWithPeers(t, crash.Left)
		l := h.log(t)
		got := rangesOf(l)
		isWhole := l.LogStartOffset() == 0 && l.LogEndOffset() == 36 && l.segs.View().Has(s.bases[1]) && !l.AwaitsPeers()
		if got != before && got != after || isWhole && served(l) != s.want {
			t.Fatalf("after %s %s, keeping %d%%, the log has the offsets\n%s\nbefore: %s\nafter: %s\n%s\n%s",
				crash.After.Kind, crash.After.Path, crash.Percent, got, before, after, served(l), h.logged)
		}
		need(t, h.stop(false))
	}
}

func TestDeletingManySegmentsIsOneEdit(t *testing.T) {
	var syncs atomic.Int64
	h := startWithPeers(t, errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind == errfs.Sync && strings.Contains(op.Path, fmt.Sprint(int64(math.MaxInt64))) {
			syncs.Add(1)
		}
	}}))
	defer h.stop(false)
	l := h.log(t)
	for range 21 {
		_, err := appendValues(l, day0, strings.Repeat("x", 400))
		need(t, err)
	}
	need(t, l.IncrementLogStartOffset(l.SetHighWatermark(20)))
	if deleted, err := l.DeleteOldSegments(day0); deleted != 20 || err != nil || syncs.Load() != 1 {
		t.Errorf("%d segments are deleted, in %d edits: %v", deleted, syncs.Load(), err)
	}
}

func TestAnUnexplainedHoleIsReportedUntilAPersonAcceptsIt(t *testing.T) {
	s := newSlipScene(t, 600, true)
	removeSegment(t, s.mem, s.bases[1])
	removeSummary(t, s.mem)
	for start, isReported := range []bool{true, true, true, false} {
		h := startWithPeers(t, s.mem)
		l := h.log(t)
		need(t, l.GiveUpGaps())
		lacks, err := l.Lacks()
		if err != nil || (len(lacks) == 1) != isReported {
			t.Fatalf("at start %d the log lacks %+v: %v", start, lacks, err)
		}
		if start == 2 {
			need(t, l.AcceptLoss(lacks))
		}
		need(t, h.stop(start == 1))
	}
}

func TestHarmlessHolesAreNotReportedWithoutTheSummary(t *testing.T) {
	for name, c := range map[string]struct {
		segments    [][]int64
		cleanedAway int64
		cleaned     int64
	}{
		"the cleaner's checkpoint has the log": {segments: [][]int64{{0, 1}, {2}, {3}}, cleanedAway: 2, cleaned: 3},
		"only the batches show a compaction":   {segments: [][]int64{{0, 2}, {3}, {4}}, cleanedAway: 3},
		"a mirror or a restore has skipped":    {segments: [][]int64{{0, 1}, {100}, {200}}},
		"it has skipped more than a segment":   {segments: [][]int64{{0, 1}, {1 << 32}}},
	} {
		mem := vfs.NewMem()
		h := startWithPeers(t, mem)
		for _, offsets := range c.segments {
			for _, offset := range offsets {
				_, err := h.log(t).AppendAsFollower(batchAt(offset, "v"), math.MaxInt32)
				need(t, err)
			}
			need(t, h.log(t).SealAll())
		}
		h.log(t).cleaned.Store(c.cleaned)
		need(t, h.stop(true))
		if c.cleanedAway > 0 {
			removeSegment(t, mem, c.cleanedAway)
		}
		removeSummary(t, mem)
		h = startWithPeers(t, mem)
		need(t, h.log(t).GiveUpGaps())
		if err := h.log(t).CheckWhole(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		need(t, h.stop(false))
	}
}

func TestAPreparedLogStartIsStoredBeforeItIsSeen(t *testing.T) {
	s := newSlipScene(t, 1<<20, true)
	h := startWithPeers(t, s.mem)
	defer h.stop(false)
	l := h.log(t)
	need(t, l.PrepareLogStart(l.SetHighWatermark(9)), l.SaveLogStart())
	after := startWithPeers(t, s.mem.CrashClone(vfs.CrashOptions{}))
	defer after.stop(false)
	hidden := l.LogStartOffset()
	need(t, l.ShowLogStart(9))
	if stored := after.log(t).LogStartOffset(); hidden != 0 || stored != 9 || l.SavedLogStartOffset() != 9 {
		t.Errorf("clients see %d while %d is stored, and then %d", hidden, stored, l.SavedLogStartOffset())
	}
}

// A start that a failed restart has left in the summary would hide the records that follow.
func TestARestartThatHasFailedHidesNoLaterRecord(t *testing.T) {
	s := newSlipScene(t, 600, true)
	for allowed := range int64(4) {
		var opensLeft atomic.Int64
		opensLeft.Store(math.MaxInt64)
		mem := s.copy()
		h := startWithPeers(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			opens := errfs.Kinds(errfs.OpenReadWrite, errfs.Create, errfs.SyncDir)
			if opens(op) && opensLeft.Add(-1) < 0 {
				return &errfs.Fault{Err: syscall.EMFILE}
			}
			return nil
		}}))
		l := h.log(t)
		opensLeft.Store(allowed)
		_ = l.TruncateFullyAndStartAt(100)
		opensLeft.Store(math.MaxInt64)
		info, err := appendValues(l, day0, "later")
		need(t, err, l.Flush())
		after := startWithPeers(t, mem.CrashClone(vfs.CrashOptions{}))
		_, err = readAll(after.log(t), l.LogStartOffset(), info.NextOffset())
		need(t, err, after.stop(false), h.stop(false))
	}
}
