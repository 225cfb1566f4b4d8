package log

import (
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// copyWithoutDelete returns what a second pass of "rsync -a" leaves: the partition's files of now, and those of the
// first pass that are gone since. rename gives the names that they had in the first pass.
func copyWithoutDelete(t *testing.T, first, now *vfs.Mem, rename func(string) string) *vfs.Mem {
	t.Helper()
	both := now.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	names, err := first.List(slipDir)
	need(t, err)
	for _, name := range names {
		if _, err := both.Stat(slipDir + rename(name)); err != nil {
			replaceFile(t, both, slipDir+rename(name), contentOf(first, slipDir+name))
		}
	}
	return both
}

func sameName(name string) string { return name }

func TestFilesThatACompactionHasReplacedAreNoDamageWhenTheyComeBack(t *testing.T) {
	h, mem, j := mustFill(t, 20)
	var passes []*vfs.Mem
	for range 3 { // later rounds merge what the first has shrunk
		need(t, h.m.Checkpoint())
		passes = append(passes, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100}))
		h.m.CleanNow()
		h.now.Add(h.cfg.DeleteRetentionMs)
		need(t, j.fill(20))
	}
	want := len(j.l.Segments())
	need(t, h.stop(true))
	removed := 0
	for i, first := range passes {
		for _, suffix := range []string{"", segment.SwapSuffix, segment.CleanedSuffix, segment.DeletedSuffix} {
			fs := copyWithoutDelete(t, first, mem, func(name string) string {
				if strings.HasPrefix(name, segment.FileName(0, ".")) {
					return name + suffix
				}
				return name
			})
			names, err := fs.List(slipDir)
			need(t, err)
			removed += len(slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, segment.LogSuffix) })) - want
			for range 2 {
				h := mustStart(t, fs, compactConfig())
				j.l = h.log(t)
				j.l.SetHighWatermark(j.end())
				if err := j.check(); err != nil || j.l.CheckWhole() != nil || h.m.LostRecords().Any() || len(j.l.Segments()) != want {
					t.Fatalf("pass %d, suffix %q: %d of %d segments: %v\n%s", i, suffix, len(j.l.Segments()), want, err, h.logged)
				}
				if strays := h.m.Strays(); len(strays) > 0 {
					t.Fatalf("pass %d, suffix %q: it keeps %v", i, suffix, strays)
				}
				need(t, h.stop(true))
			}
		}
	}
	if removed == 0 {
		t.Error("no segment was merged")
	}
}

func TestFileThatComesBackIsKeptUnlessItsReplacementIsVerified(t *testing.T) {
	h, mem, j := mustFill(t, 20)
	need(t, h.m.Checkpoint())
	first := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	merged := j.l.segs.View()[1].LogPath()
	for range 3 {
		h.m.CleanNow()
		h.now.Add(h.cfg.DeleteRetentionMs)
		need(t, j.fill(20))
	}
	replacement := j.l.segs.View()[0].LogPath()
	need(t, h.stop(true))
	for name, c := range map[string]struct {
		path   string
		change func(record.Batch)
	}{
		"the replacement is damaged": {replacement, func(b record.Batch) { b[len(b)-1] ^= 1 }},
		"it is of a later leader":    {merged, func(b record.Batch) { b.SetPartitionLeaderEpoch(1000) }},
		"it has later offsets":       {merged, func(b record.Batch) { b.SetBaseOffset(b.BaseOffset() + 1000) }},
	} {
		fs := copyWithoutDelete(t, first, mem, sameName)
		content := contentOf(fs, c.path)
		for b := range batchesOf(content) {
			c.change(b)
		}
		replaceFile(t, fs, c.path, content)
		h := mustStart(t, fs, compactConfig())
		if len(h.m.Strays()) != 1 {
			t.Errorf("%s, and nothing is kept\n%s", name, h.logged)
		}
		need(t, h.stop(false))
	}
}

func TestSegmentsThatWereDeletedOrCutOffDoNotReturnToTheLog(t *testing.T) {
	s := newSlipScene(t, 600, true)
	first := s.copy()
	h := mustStart(t, s.mem, testConfig())
	l := h.log(t)
	l.SetHighWatermark(36)
	start, end := s.bases[2], s.bases[3]+1
	need(t, l.IncrementLogStartOffset(start), l.TruncateTo(end))
	_, err := l.DeleteOldSegments(day0)
	need(t, err)
	want := served(l)
	need(t, h.stop(true))
	h = mustStart(t, copyWithoutDelete(t, first, s.mem, sameName), testConfig())
	defer h.stop(false)
	if got := served(h.log(t)); got != want || h.log(t).LogEndOffset() != end {
		t.Errorf("it serves\n%s\nwant\n%s\n%s", got, want, h.logged)
	}
}

func TestSegmentThatLocalRetentionHasDeletedHidesNothingInTheBucket(t *testing.T) {
	mem := vfs.NewMem()
	d := tieredLog{lineage: committed, noted: 6, end: 40}.on(t, mem)
	oldest := d.l.segs.View()[0].LogPath()
	content := contentOf(mem, oldest)
	need(t, d.noteAndDelete(30), d.l.Flush(), d.m.Checkpoint())
	d.l.files.Lock()
	d.l.writeSummary(false) // as a roll or a stop does; the one before still lists a deleted segment
	d.l.files.Unlock()
	local := d.l.LocalStartOffset()
	d.crash()
	replaceFile(t, mem, oldest, content)
	d = restarted(t, mem)
	defer d.crash()
	if d.l.LocalStartOffset() != local || d.l.CheckWhole() != nil {
		t.Errorf("its segments serve from %d on, want %d: %v", d.l.LocalStartOffset(), local, d.l.CheckWhole())
	}
}
