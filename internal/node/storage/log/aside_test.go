package log

import (
	"bytes"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// bytesAside returns the content of all files in the stray directories of a data directory.
func bytesAside(t testing.TB, fs vfs.FS, dataDir string) (all []byte) {
	t.Helper()
	dirs, err := fs.List(dataDir)
	need(t, err)
	for _, dir := range slices.DeleteFunc(dirs, func(name string) bool { return !IsStray(name) }) {
		files, err := fs.List(filepath.Join(dataDir, dir))
		need(t, err)
		for _, name := range files {
			f, err := fs.Open(filepath.Join(dataDir, dir, name))
			need(t, err)
			data, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
			need(t, err, f.Close())
			all = append(all, data...)
		}
	}
	return all
}

func (h lineage) bytes() []byte { return slices.Concat(h...) }

// The disk of the machine has hard links, and the one in memory has none.
func TestRecordsThatAreSetAsideStayWhole(t *testing.T) {
	for _, offset := range []int64{2, 8, 12, 34} { // the log start, within a segment, its first offset, the last batch
		for dir, fs := range map[string]vfs.FS{"/a": vfs.NewMem(), t.TempDir(): vfs.OS()} {
			d, err := startDisks(fs, dir)
			need(t, err)
			var logged bytes.Buffer
			d.m.dirs[0].logger = slog.New(slog.NewTextHandler(&logged, nil))
			d.l, err = d.m.Create(testTP, testID, tieredConfig())
			need(t, err, d.follow(committed, 36), d.l.IncrementLogStartOffset(tieredStart))
			need(t, d.l.SetAsideAndTruncateTo(offset))
			if end := d.l.LogEndOffset(); end != offset {
				t.Errorf("the log ends at %d, want %d", end, offset)
			}
			need(t, d.follow(parted, 48))
			d.l.home.tick(1 << 40) // removes the segments that the truncation has dropped
			if got := bytesAside(t, fs, dir); !bytes.Equal(got, committed.between(offset, 36).bytes()) {
				t.Errorf("in %s, %d bytes from offset %d lie aside, and they are not the batches that were cut", dir, len(got), offset)
			}
			if strays := d.m.Strays(); len(strays) != 1 || !strings.Contains(logged.String(), "keptIn="+strays[0]) {
				t.Errorf("the strays are %v, and the log says:\n%s", strays, &logged)
			}
			_, err = d.m.Close(false)
			need(t, err, d.dirs[0].Close())
		}
	}
}

func TestNoPowerCutLosesRecordsOnTheirWayAside(t *testing.T) {
	mem := vfs.NewMem()
	var cuts []*vfs.Mem
	watching := false
	d := tieredLog{lineage: committed, end: 24}.on(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if watching && (op.Kind == errfs.Sync || op.Kind == errfs.SyncDir) {
			cuts = append(cuts, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: uint64(len(cuts))}))
		}
		return nil
	}}))
	defer d.m.Close(false)
	need(t, d.l.Flush())
	watching = true
	need(t, d.l.SetAsideAndTruncateTo(8))
	watching = false
	for i, left := range append(cuts, mem.CrashClone(vfs.CrashOptions{})) {
		after := restarted(t, left)
		if end := after.l.LogEndOffset(); end < 24 && !bytes.Contains(bytesAside(t, left, "/a"), committed.between(8, 24).bytes()) {
			t.Errorf("after power cut %d the log ends at %d, and the rest does not lie aside", i, end)
		}
		_, _ = after.m.Close(false)
	}
}

func TestSettingAsideMeetsAShortage(t *testing.T) {
	for cause, wantEnd := range map[syscall.Errno]int64{syscall.ENOSPC: 8, syscall.EMFILE: 24} {
		mem := vfs.NewMem()
		d := tieredLog{lineage: committed, end: 24}.on(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if op.Kind == errfs.Create && strings.Contains(op.Path, straySuffix) && strings.HasSuffix(op.Path, "18.log") {
				return &errfs.Fault{Err: cause}
			}
			return nil
		}}))
		var logged bytes.Buffer
		d.m.dirs[0].logger = slog.New(slog.NewTextHandler(&logged, nil))
		err := d.l.SetAsideAndTruncateTo(8)
		gaveUp := cause == syscall.ENOSPC
		if (err == nil) != gaveUp || d.l.LogEndOffset() != wantEnd || strings.Contains(logged.String(), "no room to keep them") != gaveUp {
			t.Errorf("%v: the log ends at %d, want %d; the error is %v, and the log says:\n%s", cause, d.l.LogEndOffset(), wantEnd, err, &logged)
		}
		if left := bytesAside(t, mem, "/a"); len(left) > 0 {
			t.Errorf("%v: %d bytes of the attempt are left", cause, len(left))
		}
		_, _ = d.m.Close(false)
	}
}

func TestFirstRecordThatTheBucketLacks(t *testing.T) {
	for name, tc := range map[string]struct {
		log                    tieredLog
		bucketStart, bucketEnd int64
		want                   int64
	}{
		"a part of the bucket's log":       {tieredLog{lineage: committed, end: 24}, 2, 40, none},
		"all of it":                        {tieredLog{lineage: committed, end: 24}, 2, 24, none},
		"more than that":                   {tieredLog{lineage: committed, end: 24}, 2, 20, 20},
		"a shorter log that has parted":    {tieredLog{lineage: parted, end: 24}, 2, 40, 20},
		"a longer one":                     {tieredLog{lineage: parted, noted: 12, end: 36}, 2, 30, 20},
		"it parts below the log start":     {tieredLog{lineage: parted, end: 36}, 26, 40, 26},
		"all of it is below the log start": {tieredLog{lineage: parted, end: 24}, 26, 40, none},
	} {
		d := tc.log.on(t, vfs.NewMem())
		bucket := inBucketBelow(tc.bucketEnd)
		bucket.LogStart = tc.bucketStart
		got, found, err := d.l.FirstUnlike(&bucket)
		if err != nil || found != (tc.want != none) || found && got != tc.want {
			t.Errorf("%s: %d, %t, %v; want %d", name, got, found, err, tc.want)
		}
		_, _ = d.m.Close(false)
	}
}
