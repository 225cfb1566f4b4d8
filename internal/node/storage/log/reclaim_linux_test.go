package log

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// reclaimRig has a directory with a file of a little more than three steps, on a real file system.
type reclaimRig struct {
	d          *dataDir
	tree, file string
	content    []byte
	// steps are the sizes that the file was cut to, and -1 for an fsync of the data directory.
	steps []int64
	// duringStep runs in each step.
	duringStep func()
}

func newReclaimRig(t *testing.T) *reclaimRig {
	root := t.TempDir()
	r := &reclaimRig{tree: filepath.Join(root, "gone"), content: bytes.Repeat([]byte("x"), 3*reclaimStep+100)}
	r.duringStep = func() {}
	r.file = filepath.Join(r.tree, "00000000000000000000.log")
	fs := errfs.Wrap(vfs.OS(), errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind == errfs.SyncDir {
			r.steps = append(r.steps, -1)
		}
		if op.Kind == errfs.Truncate && op.Path == r.file {
			r.steps = append(r.steps, op.Offset)
			r.duringStep()
		}
	}})
	dir, err := logdir.Open(logdir.Options{FS: fs, Paths: []string{root}, NodeID: 1, Format: true, Random: &counting{}, Now: time.UnixMilli(day0)})
	need(t, err)
	t.Cleanup(func() { _ = dir.Close() })
	r.d = newDataDir(&Manager{o: ManagerOptions{FS: fs, Logger: slog.New(slog.DiscardHandler)}.withDefaults()}, dir)
	need(t, os.Mkdir(r.tree, 0o700), os.WriteFile(r.file, r.content, 0o600))
	return r
}

func (r *reclaimRig) remove(t *testing.T, wantSteps ...int64) {
	t.Helper()
	r.steps = nil
	need(t, r.d.reclaim.removeTree(r.tree))
	r.d.reclaim.worker.Wait()
	if _, err := os.Stat(r.tree); !os.IsNotExist(err) {
		t.Errorf("the directory is still there: %v", err)
	}
	if !slices.Equal(r.steps, wantSteps) {
		t.Errorf("the steps were %v, want %v", r.steps, wantSteps)
	}
}

func TestALargeFileIsFreedInStepsOnceItsNameIsGoneForGood(t *testing.T) {
	newReclaimRig(t).remove(t, -1, 3*reclaimStep, 2*reclaimStep, reclaimStep, 0)
}

func TestProducersCannotOutrunTheFreeing(t *testing.T) {
	r := newReclaimRig(t)
	r.duringStep = func() { r.d.reclaim.noteAppended(reclaimStep) }
	r.remove(t, -1, 3*reclaimStep, reclaimStep, 0)
}

func TestAFullDiskGetsTheSpaceAtOnce(t *testing.T) {
	r := newReclaimRig(t)
	r.duringStep = r.d.reclaim.hurry
	r.remove(t, -1, 3*reclaimStep)
}

func TestAHardLinkToARemovedFileStaysWhole(t *testing.T) {
	r := newReclaimRig(t)
	backup := filepath.Join(filepath.Dir(r.tree), "backup")
	need(t, os.Link(r.file, backup))
	r.remove(t)
	if got, err := os.ReadFile(backup); err != nil || !bytes.Equal(got, r.content) {
		t.Errorf("the link has %d bytes: %v", len(got), err)
	}
}

func TestAReaderOfARemovedFileGetsAllOfIt(t *testing.T) {
	r := newReclaimRig(t)
	reader, err := os.Open(r.file)
	need(t, err)
	defer reader.Close()
	r.remove(t)
	got := make([]byte, len(r.content))
	if n, err := reader.ReadAt(got, 0); err != nil || !bytes.Equal(got, r.content) {
		t.Errorf("the reader gets %d bytes: %v", n, err)
	}
}
