package log

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func withPeers(o *ManagerOptions) { o.OnGap = func(*Log) {} }

func startWithPeers(t *testing.T, fs vfs.FS) *host {
	t.Helper()
	cfg := testConfig()
	cfg.SegmentBytes = 600
	h := mustStart(t, fs, cfg, withPeers)
	h.quiet()
	return h
}

func removeMatching(t *testing.T, fs vfs.FS, dir string, matches func(name string) bool) {
	t.Helper()
	names, err := fs.List(dir)
	need(t, err)
	for _, name := range names {
		if matches(name) {
			need(t, fs.Remove(dir+name))
		}
	}
}

func removeSegment(t *testing.T, fs vfs.FS, base int64) {
	t.Helper()
	removeMatching(t, fs, slipDir, func(name string) bool { return strings.HasPrefix(name, segment.FileName(base, ".")) })
}

func removeSummary(t *testing.T, fs vfs.FS) {
	t.Helper()
	removeMatching(t, fs, slipDir, func(name string) bool { return strings.HasSuffix(name, segment.DeletedSuffix) })
}

func removeAllButSegments(t *testing.T, fs vfs.FS) {
	t.Helper()
	removeMatching(t, fs, slipDir, func(name string) bool { return !strings.HasSuffix(name, segment.LogSuffix) })
	removeMatching(t, fs, "/data/", func(name string) bool { return strings.HasSuffix(name, "checkpoint") || name == logdir.RecordFile })
}

// fillOnce fills one segment of the first gap, as a mender does. The source sends one batch at a time.
func fillOnce(l *Log, source []record.Batch) error {
	if err := l.SealDamaged(); err != nil {
		return err
	}
	g := l.Missing()[0]
	f := l.Fill(g, max(g.Start, l.LogStartOffset()))
	defer f.Discard()
	for _, b := range source {
		if b.NextOffset() > f.Next() && !f.IsFull() {
			if err := f.Append(b, func(record.Batch) bool { return true }); err != nil {
				return err
			}
		}
	}
	if filled, err := f.Sync(); !filled {
		return fmt.Errorf("nothing was filled: %w", err)
	}
	return f.Commit()
}

func fillAll(l *Log, source []record.Batch) error {
	for range source {
		if !l.AwaitsPeers() {
			return nil
		}
		if err := fillOnce(l, source); err != nil {
			return err
		}
	}
	return fmt.Errorf("it still lacks %+v", l.Missing())
}

func TestLogWithPeersKeepsItsStartAndFetchesOnlyWhatItLacks(t *testing.T) {
	for what, removeSideFiles := range map[string]func(*testing.T, vfs.FS){
		"nothing": func(*testing.T, vfs.FS) {}, "the summary": removeSummary, "all but the segments": removeAllButSegments,
	} {
		for _, clean := range []bool{true, false} {
			s := newSlipScene(t, 600, clean)
			for _, lost := range [][2]int{{0, 1}, {0, 3}, {1, 2}, {2, 4}} {
				name := fmt.Sprintf("without %s and the segments %v, clean %t", what, lost, clean)
				from, end := s.bases[lost[0]], s.bases[lost[1]]
				fs := s.copy()
				removeSideFiles(t, fs)
				for _, base := range s.bases[lost[0]:lost[1]] {
					removeSegment(t, fs, base)
				}
				need(t, startWithPeers(t, fs).stop(clean)) // a start that cannot ask anybody must not bless the files
				h := startWithPeers(t, fs)
				l := h.log(t)
				if gaps := l.Missing(); l.LogStartOffset() != 0 || len(gaps) != 1 || gaps[0].Start != from || gaps[0].End != end || h.m.LostRecords().Any() {
					t.Fatalf("%s: it starts at %d, and lacks %+v\n%s", name, l.LogStartOffset(), gaps, h.logged)
				}
				got, err := readAll(l, 0, 36)
				if kerrors.CodeOf(err) != kerrors.KafkaStorageError || int64(len(got)) != from {
					t.Fatalf("%s: a reader gets %d records, and %v", name, len(got), err)
				}
				kept := slices.Clone(l.segs.View())
				need(t, fillAll(l, slipBatches()))
				if slices.ContainsFunc(kept, (*segment.Segment).Retired) || len(h.m.Strays()) > 0 {
					t.Errorf("%s: it has not kept its other segments in place", name)
				}
				for range 2 {
					h.log(t).SetHighWatermark(36)
					if d := cmp.Diff(s.want, served(h.log(t))); d != "" || h.log(t).CheckWhole() != nil || h.log(t).LastStableOffset() != 36 {
						t.Fatalf("%s: %s\n%s", name, d, h.logged)
					}
					need(t, h.stop(clean))
					h = startWithPeers(t, fs)
				}
				need(t, h.stop(false))
			}
		}
	}
}

func TestLogDoesNotDenyAnEpochThatAGapMayHide(t *testing.T) {
	const hidden, hiddenEnd = 1, 26
	s := newSlipScene(t, 600, true)
	fs := s.copy()
	removeAllButSegments(t, fs)
	gapEnd := s.bases[slices.IndexFunc(s.bases, func(base int64) bool { return base >= hiddenEnd })]
	for _, base := range s.bases {
		if base < gapEnd {
			removeSegment(t, fs, base)
		}
	}
	h := startWithPeers(t, fs)
	for h.log(t).AwaitsPeers() {
		need(t, fillOnce(h.log(t), slipBatches()))
		for range 2 {
			if epoch, end := h.log(t).EndOffsetForEpoch(hidden); epoch != hidden || end < hiddenEnd {
				t.Errorf("while it lacks %+v, it answers with the epoch %d, which ends at %d", h.log(t).Missing(), epoch, end)
			}
			need(t, h.stop(false))
			h = startWithPeers(t, fs)
		}
	}
	if _, end := h.log(t).EndOffsetForEpoch(hidden); end != hiddenEnd || h.log(t).MayHideEpoch(hidden) {
		t.Errorf("in the whole log, the epoch ends at %d", end)
	}
	need(t, h.stop(false))
}

func TestDamagedLastOffsetIsNotTakenForAHole(t *testing.T) {
	const lastOffsetDeltaEndsAt = 27
	fs := vfs.NewMem()
	h := startWithPeers(t, fs)
	l := h.log(t)
	var source []record.Batch
	for base := int64(0); base < 9; base += 3 {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: base})
		for range 3 {
			builder.Append(day0, nil, []byte("value"))
		}
		b, err := builder.Build()
		need(t, err)
		source = append(source, b)
		_, err = l.AppendAsFollower(slices.Clone(b), 0)
		need(t, err, l.SealAll())
	}
	l.SetHighWatermark(9)
	need(t, l.Flush(), h.m.Checkpoint(), h.stop(true))
	removeSummary(t, fs)
	damaged := contentOf(fs, segmentPath(3))
	damaged[lastOffsetDeltaEndsAt-1] ^= 2
	replaceFile(t, fs, segmentPath(3), damaged)

	h = startWithPeers(t, fs)
	if gaps := h.log(t).Missing(); len(gaps) != 1 || !gaps[0].Corrupt {
		t.Errorf("it lacks %+v", gaps)
	}
	need(t, fillAll(h.log(t), source), h.log(t).CheckWhole(), h.stop(false))
}

func TestNoPowerCutWhileAGapIsFilledHidesWhatIsStillMissing(t *testing.T) {
	s := newSlipScene(t, 600, true)
	for name, slip := range map[string]func(*vfs.Mem){
		"oldest": func(fs *vfs.Mem) { removeSummary(t, fs); removeSegment(t, fs, 0); removeSegment(t, fs, s.bases[1]) },
		"oldest, of which the summary knows": func(fs *vfs.Mem) {
			removeSegment(t, fs, 0)
			removeSegment(t, fs, s.bases[1])
			h := startWithPeers(t, fs)
			need(t, h.log(t).SealAll()) // which writes a summary without those segments
			h.stop(true)
		},
		"damaged": func(fs *vfs.Mem) {
			replaceFile(t, fs, segmentPath(s.bases[1]), contentOf(fs, segmentPath(s.bases[1]))[:100])
		},
	} {
		fs := s.copy()
		slip(fs)
		mends := false
		need(t, errfs.EachCrash(fs.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100}), func(fsys vfs.FS, _ func()) error {
			h := startWithPeers(t, fsys)
			defer h.stop(false)
			mends = true
			defer func() { mends = false }()
			return fillAll(h.log(t), slipBatches())
		}, func(c errfs.Crash) {
			if !mends || t.Failed() || c.Percent == 50 && c.Seed&3 != 0 {
				return
			}
			h := startWithPeers(t, c.Left)
			defer h.stop(false)
			err := fillAll(h.log(t), slipBatches())
			if d := cmp.Diff(s.want, served(h.log(t))); err != nil || d != "" || h.m.LostRecords().Any() {
				t.Errorf("%s, after %s %s, keeping %d%%: %v %s\n%s", name, c.After.Kind, c.After.Path, c.Percent, err, d, h.logged)
			}
		}))
	}
}

func TestWhatNoReplicaHasIsLostOnlyIfSomethingProvesThatItWasThere(t *testing.T) {
	for _, clean := range []bool{true, false} { // after a crash, the recorded log start may lag behind retention
		s := newSlipScene(t, 600, clean)
		removeSummary(t, s.mem)
		removeSegment(t, s.mem, 0)
		h := startWithPeers(t, s.mem)
		l := h.log(t)
		need(t, l.GiveUpGaps())
		got, err := readAll(l, l.LogStartOffset(), 36)
		if err != nil || int64(len(got)) != 36-s.bases[1] || (l.CheckWhole() != nil) != clean || (l.LogStartOffset() == 0) != clean {
			t.Errorf("clean %t: from %d on it serves %d records, %v, and reports %v", clean, l.LogStartOffset(), len(got), err, l.CheckWhole())
		}
		if clean {
			_, err = l.Read(ReadInput{MaxBytes: 1, UpperBound: 36, MinOneBatch: true, ForCopy: true})
			wantCode(t, err, kerrors.KafkaStorageError)
		}
		need(t, h.stop(false))
	}
}

// A higher log start would make the leader delete the slices below it.
func TestASegmentThatNoReplicaHasCostsATieredLogNothingInTheBucket(t *testing.T) {
	const inBucket = 18
	fs := vfs.NewMem()
	tieredLog{lineage: committed, noted: inBucket, end: tieredEnd}.on(t, fs).crash()
	removeMatching(t, fs, "/a/"+testTP.String()+"/", func(name string) bool {
		return strings.HasPrefix(name, segment.FileName(inBucket, ".")) || strings.HasSuffix(name, segment.DeletedSuffix)
	})
	d, err := startDisksWith(fs, func(*Log) {}, "/a", "/b")
	need(t, err)
	defer d.crash()
	need(t, d.l.GiveUpGaps())
	if start := d.l.LogStartOffset(); start != tieredStart || !d.l.DoubtsTiered() {
		t.Errorf("the log starts at %d, and asks the bucket: %t", start, d.l.DoubtsTiered())
	}
}

// A read of the segments would pass over the hole, and a consumer would skip its records.
func TestASegmentThatIsGoneWithTheSummaryIsReadFromTheBucket(t *testing.T) {
	const gone, next = 12, 18
	fs := vfs.NewMem()
	tieredLog{lineage: committed, noted: 30, end: 40, keepBytes: 1 << 20}.on(t, fs).crash()
	removeMatching(t, fs, "/a/"+testTP.String()+"/", func(name string) bool {
		return strings.HasPrefix(name, segment.FileName(gone, ".")) || strings.HasSuffix(name, segment.DeletedSuffix)
	})
	d, err := startDisksWith(fs, func(*Log) {}, "/a", "/b")
	need(t, err)
	defer d.crash()
	if local := d.l.LocalStartOffset(); local != next || d.l.LogStartOffset() != tieredStart || d.l.AwaitsPeers() {
		t.Errorf("the log starts at %d, its segments serve from %d on, and it lacks %+v", d.l.LogStartOffset(), local, d.l.Missing())
	}
}

// Only another replica has said that the bucket has the hole, and only the summary keeps this.
func TestATieredLogWithoutItsNoteRemembersThatAHoleIsInTheBucket(t *testing.T) {
	const gone, next = 12, 18
	fs := vfs.NewMem()
	tieredLog{lineage: committed, noted: 30, end: 40, keepBytes: 1 << 20}.on(t, fs).crash()
	removeMatching(t, fs, "/a/"+testTP.String()+"/", func(name string) bool {
		return strings.HasPrefix(name, segment.FileName(gone, ".")) || strings.HasSuffix(name, segment.DeletedSuffix) || name == tieredFile
	})
	for start := range 2 {
		d, err := startDisksWith(fs, func(*Log) {}, "/a", "/b")
		need(t, err)
		missing, lacksAny := d.l.FirstMissing()
		remembers := !lacksAny && d.l.LocalStartOffset() == next && d.l.DoubtsTiered()
		if start == 0 && missing != gone || start == 1 && !remembers {
			t.Errorf("at start %d, its segments serve from %d on, and it lacks %+v", start, d.l.LocalStartOffset(), d.l.Missing())
		}
		need(t, d.l.NoteInBucketBelow(next))
		d.crash()
	}
}

// The other replicas are gone by the second start. Consumers would skip records that the bucket has.
func TestAHoleThatWasLeftToTheBucketIsNotGivenUpAfterARestart(t *testing.T) {
	const gone, next = 12, 18
	for _, noted := range []int64{0, 6} { // with 0, the log has seen no manifest yet
		fs := vfs.NewMem()
		tieredLog{lineage: committed, noted: noted, end: 40, keepBytes: 1 << 20}.on(t, fs).crash()
		removeMatching(t, fs, "/a/"+testTP.String()+"/", func(name string) bool { return strings.HasPrefix(name, segment.FileName(gone, ".")) })
		fs = fs.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		d, err := startDisksWith(fs, func(*Log) {}, "/a", "/b")
		need(t, err)
		need(t, d.l.NoteInBucketBelow(next))
		afterPowerCut := fs.CrashClone(vfs.CrashOptions{})
		d.crash()

		d, err = startDisksWith(afterPowerCut, func(*Log) {}, "/a", "/b")
		need(t, err)
		need(t, d.l.GiveUpGaps())
		if local := d.l.LocalStartOffset(); local != next || d.l.LogStartOffset() != tieredStart {
			t.Errorf("noted %d: the log starts at %d, and its segments serve from %d on", noted, d.l.LogStartOffset(), local)
		}
		d.crash()
	}
}

func TestSegmentThatGoesOrBreaksUnderARunningLogBecomesAGap(t *testing.T) {
	s := newSlipScene(t, 600, true)
	active := s.bases[len(s.bases)-1]
	for name, slip := range map[string]func(*vfs.Mem){
		"removed":        func(fs *vfs.Mem) { removeSegment(t, fs, 0); removeSegment(t, fs, s.bases[2]) },
		"damaged":        func(fs *vfs.Mem) { overwrite(t, fs, segmentPath(s.bases[1]), 65) },
		"damaged active": func(fs *vfs.Mem) { overwrite(t, fs, segmentPath(active), 65) },
	} {
		fs := s.copy()
		h := startWithPeers(t, fs)
		told := 0
		h.m.o.OnGap = func(*Log) { told++ }
		l := h.log(t)
		slip(fs)
		if _, err := readAll(l, 0, 36); err == nil {
			t.Fatalf("%s: the log is read", name)
		}
		h.m.dirs[0].tick(h.now.Load())
		if told != 1 || !l.AwaitsPeers() || l.Dir().IsOffline() {
			t.Fatalf("%s: its owner is told %d times, of %+v\n%s", name, told, l.Missing(), h.logged)
		}
		need(t, fillAll(l, slipBatches()))
		if d := cmp.Diff(s.want, served(l)); d != "" {
			t.Errorf("%s: %s\n%s", name, d, h.logged)
		}
		need(t, h.stop(false))
	}
}

func overwrite(t *testing.T, fs vfs.FS, path string, pos int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(path, false)
	need(t, err)
	_, err = f.WriteAt([]byte("garbage"), pos)
	need(t, err, f.Close())
}

func TestRetentionDoesNotPassRecordsThatAnotherReplicaMayHave(t *testing.T) {
	s := newSlipScene(t, 600, true)
	removeSegment(t, s.mem, s.bases[1])
	h := startWithPeers(t, s.mem)
	defer h.stop(false)
	l, cfg := h.log(t), h.cfg
	l.SetHighWatermark(36)
	cfg.RetentionBytes = l.SizeBytes() - l.Segments()[0].SizeBytes
	l.Reconfigure(cfg)
	if n, err := l.DeleteOldSegments(day0); n != 0 || err != nil || l.LogStartOffset() != 0 {
		t.Errorf("it deletes %d segments, and starts at %d: %v", n, l.LogStartOffset(), err)
	}
}

func TestNothingIsStableWhileTheProducersAreReadAfterAFill(t *testing.T) {
	mem := newSlipScene(t, 600, true).copy()
	removeSegment(t, mem, 0)
	var watched atomic.Pointer[Log]
	var lowest atomic.Int64
	lowest.Store(math.MaxInt64)
	h := startWithPeers(t, errfs.Wrap(mem, errfs.Hooks{Before: func(errfs.Op) *errfs.Fault {
		if l := watched.Load(); l != nil && !l.AwaitsPeers() {
			lowest.Store(min(lowest.Load(), l.LastStableOffset()))
		}
		return nil
	}}))
	l := h.log(t)
	l.SetHighWatermark(36)
	watched.Store(l)
	need(t, fillAll(l, slipBatches()))
	if lowest.Load() != 0 || l.LastStableOffset() != 36 {
		t.Errorf("the last stable offset has been down to %d, and is %d now", lowest.Load(), l.LastStableOffset())
	}
	need(t, h.stop(false))
}

func TestProducersThatAShortageKeptFromBeingReadAfterAFillAreReadLater(t *testing.T) {
	s := newSlipScene(t, 600, true)
	interrupted := 0
	for allowed := int64(0); ; allowed++ {
		var opensLeft atomic.Int64
		opensLeft.Store(math.MaxInt64)
		mem := s.copy()
		removeSegment(t, mem, 0)
		opens := errfs.Kinds(errfs.Open, errfs.OpenReadWrite, errfs.Create)
		h := startWithPeers(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if opens(op) && opensLeft.Add(-1) < 0 {
				return &errfs.Fault{Err: syscall.EMFILE}
			}
			return nil
		}}))
		l := h.log(t)
		l.SetHighWatermark(36)
		opensLeft.Store(allowed)
		failure := fillAll(l, slipBatches())
		opensLeft.Store(math.MaxInt64)
		if failure != nil && !l.AwaitsPeers() {
			interrupted++
			if _, err := appendValues(l, day0, "unchecked"); err == nil {
				t.Errorf("after %d files, the log takes a record without knowing its producers", allowed)
			}
			l.home.tick(l.home.m.o.Uptime() + retryCutMs)
			if _, err := appendValues(l, day0, "checked"); err != nil || l.LastStableOffset() != 36 {
				t.Errorf("after %d files, the last stable offset is %d, and an append gets %v", allowed, l.LastStableOffset(), err)
			}
		}
		need(t, h.stop(false))
		if failure == nil {
			break
		}
	}
	if interrupted == 0 {
		t.Error("no shortage has come after the last gap was closed")
	}
}
