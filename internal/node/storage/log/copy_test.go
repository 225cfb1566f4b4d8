package log

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// copyOfSlipScene returns a copy that has the batches below an offset.
func copyOfSlipScene(t *testing.T, l *Log, below int64) *Copy {
	t.Helper()
	need(t, l.SealAll())
	c := BeginCopy(l, 0, l.SealedEnd())
	for _, b := range slipBatches() {
		need(t, c.Part().Append(b, func(b record.Batch) bool { return b.BaseOffset() < below }))
		if c.Part().IsFull() {
			_, err := c.EndPart()
			need(t, err)
		}
	}
	return c
}

func TestACopyOfTheWholeLogBringsBackItsEpochsAndTransactions(t *testing.T) {
	const hidden, hiddenEnd = 1, 26
	s := newSlipScene(t, 600, true)
	fs := s.copy()
	removeAllButSegments(t, fs)
	for _, base := range s.bases[1:] {
		if base < hiddenEnd {
			removeSegment(t, fs, base)
		}
	}
	h := startWithPeers(t, fs)
	defer h.stop(false)
	need(t, copyOfSlipScene(t, h.log(t), 36).Commit())
	afterPowerCut := startWithPeers(t, fs.CrashClone(vfs.CrashOptions{}))
	defer afterPowerCut.stop(false)
	for _, l := range []*Log{h.log(t), afterPowerCut.log(t)} {
		l.SetHighWatermark(36)
		need(t, l.CheckWhole())
		if epoch, end := l.EndOffsetForEpoch(hidden); epoch != hidden || end != hiddenEnd {
			t.Errorf("it answers with the epoch %d, which ends at %d", epoch, end)
		}
		if d := cmp.Diff(s.want, served(l)); d != "" {
			t.Error(d)
		}
	}
}

func TestACopyThatCannotReplaceTheLogRemovesNothing(t *testing.T) {
	s := newSlipScene(t, 600, true)
	for name, prepare := range map[string]func(vfs.FS, *Log) *Copy{
		"it is not complete": func(_ vfs.FS, l *Log) *Copy { return copyOfSlipScene(t, l, 30) },
		"somebody has removed its files": func(fs vfs.FS, l *Log) *Copy {
			c := copyOfSlipScene(t, l, 36)
			removeMatching(t, fs, slipDir, func(name string) bool { return strings.Contains(name, ".fetched") })
			return c
		},
		"the old segments were cleaned since": func(_ vfs.FS, l *Log) *Copy {
			c := copyOfSlipScene(t, l, 36)
			l.cleaned.Store(30)
			return c
		},
		"the log was truncated": func(_ vfs.FS, l *Log) *Copy {
			c := copyOfSlipScene(t, l, 36)
			need(t, l.TruncateTo(35))
			return c
		},
	} {
		fs := s.copy()
		removeSegment(t, fs, 0)
		h := startWithPeers(t, fs)
		l := h.log(t)
		c := prepare(fs, l)
		err := c.Commit()
		c.Discard()
		if gaps := l.Missing(); err == nil || len(gaps) != 1 || gaps[0].End != s.bases[1] || l.usable() != nil {
			t.Errorf("%s, and the log lacks %+v after the result %v", name, gaps, err)
		}
		need(t, h.stop(false))
	}
}

// If the copy passed for clean, the next round would remove its tombstones and keep the values before them.
func TestACleaningOfTheOldSegmentsDoesNotCountForTheirCopy(t *testing.T) {
	fs := newSlipScene(t, 600, true).copy()
	removeSegment(t, fs, 0)
	h := startWithPeers(t, fs)
	defer h.stop(false)
	l := h.log(t)
	cfg := *l.Config()
	cfg.CleanupCompact = true
	l.Reconfigure(cfg)
	before, err := compacted{l}.CleanView(0)
	need(t, err, copyOfSlipScene(t, l, 36).Commit())
	compacted{l}.SetCleaned(&before, 30)
	after, err := compacted{l}.CleanView(0)
	need(t, err)
	compacted{l}.SetCleaned(&after, 20)
	if after.Cleaned > 1 || l.cleaned.Load() != 20 {
		t.Errorf("the copy is clean up to %d, and after its own cleaning up to %d", after.Cleaned, l.cleaned.Load())
	}
}
