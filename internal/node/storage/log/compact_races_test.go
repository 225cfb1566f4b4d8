package log

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestReadersDuringCompaction reads from every offset while the log is cleaned in a loop.
// The old and the new segments have the same file names, and the cache keeps one file
// open, so files are opened by name all the time. A reader that got the wrong one would
// find its index damaged and rebuild it.
func TestReadersDuringCompaction(t *testing.T) {
	h, _, j := mustFill(t, 10, func(o *ManagerOptions) { o.MaxOpenFiles = 1 })
	defer func() { _ = h.stop(false) }()
	var stop atomic.Bool
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for from := int64(0); !stop.Load(); from = (from + 1) % 60 {
				got, err := tableOf(j.l, from)
				if err != nil || got["a"] == "" || strings.HasPrefix(got["a"], "aborted") {
					t.Errorf("from %d: %v, %v", from, got, err)
					return
				}
			}
		})
	}
	for range 15 {
		h.now.Add(h.cfg.DeleteRetentionMs)
		if err := j.fill(2); err != nil {
			t.Fatal(err)
		}
		h.m.CleanNow()
	}
	stop.Store(true)
	wg.Wait()
	if err := h.m.dirs[0].err(); err != nil || h.logged.Len() > 0 {
		t.Fatalf("%v\n%s", err, h.logged)
	}
}

// TestReadInEveryGapOfASwap reads the whole log after each operation of a cleaning. A
// reader that met a missing file would take the data directory offline.
func TestReadInEveryGapOfASwap(t *testing.T) {
	var hook atomic.Pointer[func(errfs.Op)]
	fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
		if f := hook.Load(); f != nil && slices.Contains([]errfs.Kind{errfs.Rename, errfs.Remove, errfs.SyncDir}, op.Kind) {
			(*f)(op)
		}
	}})
	h := mustStart(t, fs, compactConfig(), func(o *ManagerOptions) { o.MaxOpenFiles = 1 })
	defer func() { _ = h.stop(false) }()
	h.quiet()
	j := &history{l: h.log(t)}
	if err := j.fill(6); err != nil {
		t.Fatal(err)
	}
	var readers sync.WaitGroup
	read := func(op errfs.Op) {
		done := make(chan struct{})
		readers.Go(func() {
			defer close(done)
			if err := j.check(); err != nil {
				t.Errorf("after %s %s: %v", op.Kind, op.Path, err)
			}
		})
		if op.Kind == errfs.SyncDir { // the others happen under a lock that readers may need
			<-done
		}
	}
	hook.Store(&read)
	h.m.CleanNow()
	hook.Store(nil)
	readers.Wait()
	if err := h.m.dirs[0].err(); err != nil {
		t.Fatal(err)
	}
}

// TestLogChangesDuringCompaction changes the log between the reading of the old segments
// and their replacement. What the cleaner has written by then may be wrong.
func TestLogChangesDuringCompaction(t *testing.T) {
	for name, change := range map[string]func(h *host, j *history) error{
		"truncated": func(_ *host, j *history) error {
			const at = 16 // between two rounds of fill
			j.batches = slices.DeleteFunc(j.batches, func(b record.Batch) bool { return b.BaseOffset() >= at })
			if err := j.l.TruncateTo(at); err != nil {
				return err
			}
			for range 30 {
				if err := j.append(keyed(j.end(), 0, 0, false, fmt.Sprint("new=", j.end()))); err != nil {
					return err
				}
			}
			return j.flush()
		},
		"log start raised": func(_ *host, j *history) error { return j.l.IncrementLogStartOffset(30) },
		"shortened": func(_ *host, j *history) error {
			if err := j.l.IncrementLogStartOffset(30); err != nil {
				return err
			}
			_, err := j.l.DeleteOldSegments(day0)
			return err
		},
		"deleted": func(h *host, _ *history) error { return h.m.Delete(testTP) },
	} {
		t.Run(name, func(t *testing.T) {
			var h *host
			var j *history
			changed := false
			fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
				if op.Kind == errfs.Sync && strings.HasSuffix(op.Path, segment.LogSuffix+segment.CleanedSuffix) && !changed {
					changed = true
					if err := change(h, j); err != nil {
						t.Error(err)
					}
				}
			}})
			h = mustStart(t, fs, compactConfig())
			defer func() { _ = h.stop(false) }()
			h.quiet()
			j = &history{l: h.log(t)}
			if err := j.fill(10); err != nil {
				t.Fatal(err)
			}
			h.m.CleanNow()
			if err := h.m.dirs[0].err(); err != nil || !changed {
				t.Fatalf("changed: %v, %v", changed, err)
			}
			if _, ok := h.m.Get(testTP); !ok {
				return
			}
			if err := j.check(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestOnlyWhatIsDecidedIsCleaned: a record that may still be lost or aborted replaces
// nothing, and nothing is cleaned before the settings of the topics are known.
func TestOnlyWhatIsDecidedIsCleaned(t *testing.T) {
	h, _, j := mustFill(t, 10)
	defer func() { _ = h.stop(false) }()
	end := j.end()
	for name, c := range map[string]struct {
		set  func()
		want int64
	}{
		"above the high watermark":   {func() { j.l.SetHighWatermark(end / 2) }, end / 2},
		"not fsynced":                {func() { j.l.synced.Store(end / 2) }, end / 2},
		"in an open transaction":     {func() { j.l.unstable.Store(end / 2) }, end / 2},
		"before the settings arrive": {func() { h.m.retains.Store(false) }, 0},
	} {
		c.set()
		h.m.CleanNow()
		if got := j.l.cleaned.Load(); got > c.want {
			t.Errorf("%s: clean up to %d, but only what lies below %d is decided", name, got, c.want)
		}
		j.l.cleaned.Store(0)
		j.l.SetHighWatermark(end)
		j.l.synced.Store(end)
		j.l.unstable.Store(none)
		h.m.retains.Store(true)
	}
}

// TestTombstonesAndMarkersWait: a consumer or a follower that is behind needs them for
// delete.retention.ms after their records have gone.
func TestTombstonesAndMarkersWait(t *testing.T) {
	h, _, j := mustFill(t, 0)
	defer func() { _ = h.stop(false) }()
	for _, b := range []record.Batch{
		keyed(0, 0, 0, false, "gone=1"), keyed(1, 10, 0, true, "aborted=1"), marker(2, 10, false), keyed(3, 0, 0, false, "gone"),
	} {
		if err := j.append(b); err != nil {
			t.Fatal(err)
		}
	}
	j.l.producers.RemoveExpired(h.now.Load() + 1e12)
	clean := func(waitMs int64, want ...int64) {
		t.Helper()
		h.now.Add(waitMs)
		if err := j.append(keyed(j.end(), 0, 0, false, "more="+strings.Repeat("x", 300))); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(j.append(keyed(j.end(), 0, 0, false, "more=")), j.flush()); err != nil {
			t.Fatal(err)
		}
		h.m.CleanNow()
		got, err := heldOffsets(j.l)
		if got = slices.DeleteFunc(got, func(o int64) bool { return o > 3 }); err != nil || !slices.Equal(got, want) {
			t.Fatalf("offsets %v are left, want %v (%v)", got, want, err)
		}
	}
	clean(0, 0, 2, 3) // an empty batch at 0 shows where the leader epoch begins
	clean(h.cfg.DeleteRetentionMs-1, 0, 2, 3)
	clean(1, 0, 2)
	clean(h.cfg.DeleteRetentionMs, 0)
}

// TestLogEndsInWhatWasCleaned: all records before the active segment are gone, and that
// one is empty. Consumers must still reach the end: Connect and Streams wait for it.
func TestLogEndsInWhatWasCleaned(t *testing.T) {
	h, _, j := mustFill(t, 0)
	defer func() { _ = h.stop(false) }()
	for i := range int64(10) {
		if err := errors.Join(j.append(keyed(2*i, 10, int32(i), true, "k=aborted")), j.append(marker(2*i+1, 10, false))); err != nil {
			t.Fatal(err)
		}
	}
	if err := j.flush(); err != nil {
		t.Fatal(err)
	}
	if err := (compacted{j.l}).RollNow(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		h.now.Add(h.cfg.DeleteRetentionMs)
		j.l.cleaned.Store(0) // clean it again, although nothing is new
		h.m.CleanNow()
		if err := j.check(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestProducersAfterCompaction kills the process after a cleaning and deletes the producer
// snapshots, so that the start has only the cleaned log.
func TestProducersAfterCompaction(t *testing.T) {
	h, mem, j := mustFill(t, 10)
	for range 3 {
		h.now.Add(h.cfg.DeleteRetentionMs)
		h.m.CleanNow()
		j.l.cleaned.Store(0)
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
	remove(t, mem, j.l.Path(), producerstate.SnapshotSuffix)
	if err := survived(t, mem, h.cfg, j); err != nil {
		t.Fatal(err)
	}
}

// TestOldSnapshotsGoWithTheMarkers takes a producer snapshot while a transaction is open.
// Later the transaction ends, and the cleaner removes its records and the marker. A start
// that loaded the snapshot would wait for the marker for ever.
func TestOldSnapshotsGoWithTheMarkers(t *testing.T) {
	h, mem, j := mustFill(t, 0)
	if err := errors.Join(j.append(keyed(0, 1, 0, false, "c=0")), j.append(keyed(1, 10, 0, true, "k=1"))); err != nil {
		t.Fatal(err)
	}
	j.l.producers.sinceSnap = snapshotBytes
	j.l.prepareCheckpoint()
	if err := errors.Join(j.append(marker(2, 10, true)), j.append(keyed(3, 0, 0, false, "k=2"))); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		if err := errors.Join(j.append(keyed(j.end(), 0, 0, false, "k="+strings.Repeat("x", 300))), j.flush()); err != nil {
			t.Fatal(err)
		}
		h.now.Add(h.cfg.DeleteRetentionMs)
		j.l.producers.RemoveExpired(h.now.Load() + 1e12)
		h.m.CleanNow()
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
	h = mustStart(t, mem, h.cfg)
	defer func() { _ = h.stop(false) }()
	l := h.log(t)
	if l.SetHighWatermark(l.LogEndOffset()); l.LastStableOffset() != l.LogEndOffset() {
		t.Fatalf("a transaction is open from %d on", l.LastStableOffset())
	}
}

// TestCompactedLogWithoutCheckpoints kills the process and deletes the files that say what
// was flushed and what was cleaned. Gaps in the offsets are no damage.
func TestCompactedLogWithoutCheckpoints(t *testing.T) {
	h, mem, j := mustFill(t, 10)
	h.m.CleanNow()
	if err := errors.Join(h.m.Checkpoint(), h.stop(false)); err != nil {
		t.Fatal(err)
	}
	if remove(t, mem, "/data", "-checkpoint") < 2 {
		t.Fatal("there were no checkpoints")
	}
	if err := survived(t, mem, h.cfg, j); err != nil {
		t.Fatal(err)
	}
}

// remove deletes the files in a directory whose names end in suffix.
func remove(t *testing.T, fs vfs.FS, dir, suffix string) (n int) {
	t.Helper()
	names, err := fs.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			n++
			if err := fs.Remove(dir + "/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	return n
}

func TestASegmentThatAMendTakesOutIsNoFailureOfTheCleaner(t *testing.T) {
	var mended atomic.Pointer[Log]
	fs := errfs.Wrap(vfs.NewMem(), errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind != errfs.Read || !strings.HasSuffix(op.Path, segment.FileName(0, segment.LogSuffix)) {
			return
		}
		if l := mended.Swap(nil); l != nil {
			v := l.segs.View()
			need(t, l.mend("swap", func() error { return l.swapIn(v[1].BaseOffset(), v[2].BaseOffset(), nil) }))
		}
	}})
	h := mustStart(t, fs, compactConfig())
	defer func() { _ = h.stop(false) }()
	h.quiet()
	j := &history{l: h.log(t)}
	need(t, j.fill(10))
	mended.Store(j.l)
	h.m.CleanNow()
	if mended.Load() != nil || strings.Contains(h.logged.String(), "could not be cleaned") {
		t.Fatalf("mended: %t\n%s", mended.Load() == nil, h.logged)
	}
}
