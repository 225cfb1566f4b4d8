package scheduler

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// fsyncOfTheName stands among the sizes that a file was cut to.
const fsyncOfTheName = -1

// freeRig has a file on a real file system, which is as full as the test says.
type freeRig struct {
	*disk
	path        string
	sizeBytes   int64
	usableBytes int64

	stepsMu sync.Mutex
	steps   []int64
}

func newFreeRig(t *testing.T) *freeRig {
	r := &freeRig{path: filepath.Join(t.TempDir(), "0.log"), sizeBytes: 3 * max(quickFreeBytes, freeUnitBytes), usableBytes: 1 << 39}
	fsys := errfs.Wrap(vfs.OS(), errfs.Hooks{After: func(op errfs.Op, _ error) {
		r.stepsMu.Lock()
		defer r.stepsMu.Unlock()
		if op.Kind == errfs.SyncDir {
			r.steps = append(r.steps, fsyncOfTheName)
		}
		if op.Kind == errfs.Truncate {
			r.steps = append(r.steps, op.Offset)
		}
	}})
	r.disk = newDisk(t, withUsage{fsys, &r.usableBytes})
	r.must(os.WriteFile(r.path, []byte("records"), 0o600))
	r.must(os.Truncate(r.path, r.sizeBytes))
	return r
}

// withUsage is a file system of 1 TiB.
type withUsage struct {
	vfs.FS
	usableBytes *int64
}

func (u withUsage) Usage(string) (totalBytes, usableBytes int64, err error) {
	return 1 << 40, *u.usableBytes, nil
}

func (r *freeRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *freeRig) remove(requested bool) {
	r.t.Helper()
	remove := func() error { return os.Remove(r.path) }
	r.must(r.Remove(Removal{Remove: remove, Dir: filepath.Dir(r.path), Paths: []string{r.path}, Requested: requested}))
	if _, err := os.Stat(r.path); !os.IsNotExist(err) {
		r.t.Errorf("the file is still there: %v", err)
	}
	synctest.Wait()
}

// write appends so much, and lets the freeing take its next step.
func (r *freeRig) write(sizeBytes int64) {
	r.Appended(&Entry{}, sizeBytes, AtCheckpoint)
	pass(freeInterval)
}

func (r *freeRig) wantSteps(when string, want ...int64) {
	r.t.Helper()
	r.stepsMu.Lock()
	defer r.stepsMu.Unlock()
	if !slices.Equal(r.steps, want) {
		r.t.Errorf("%s: the steps were %v, want %v", when, r.steps, want)
	}
}

func (r *freeRig) isFreed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.removed) == 0
}

func TestFreeingKeepsStepWithTheWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFreeRig(t)
		r.remove(false)
		r.write(freeUnitBytes / 2)
		r.wantSteps("after half a unit", fsyncOfTheName)
		r.write(freeUnitBytes / 2)
		r.write(2 * freeUnitBytes)
		r.wantSteps("after three units", fsyncOfTheName, r.sizeBytes-freeUnitBytes, r.sizeBytes-3*freeUnitBytes)
	})
}

func TestFewWritesDoNotKeepAFileForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFreeRig(t)
		r.remove(false)
		began := time.Now()
		for !r.isFreed() && time.Since(began) < 2*freeWithin {
			r.write(1)
		}
		if took := time.Since(began); took < freeWithin-time.Second || took > freeWithin+time.Second {
			t.Errorf("the file was freed after %v of virtual time", took)
		}
	})
}

func TestFreeingHurriesOnlyForAReason(t *testing.T) {
	for reason, remove := range map[string]func(*freeRig){
		"somebody has asked for it": func(r *freeRig) { r.remove(true) },
		"space is short": func(r *freeRig) {
			r.usableBytes = 1 << 36
			r.remove(false)
		},
		"nobody writes": func(r *freeRig) {
			r.remove(false)
			pass(calmAfter)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newFreeRig(t)
			remove(r)
			r.wantSteps(reason, fsyncOfTheName, r.sizeBytes/3*2, r.sizeBytes/3, 0)
		})
	}
}

func TestAFullDiskGetsTheSpaceAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFreeRig(t)
		r.remove(false)
		r.FreeNow()
		r.write(1)
		r.wantSteps("on a full disk", fsyncOfTheName)
		if !r.isFreed() {
			t.Error("the file is still open")
		}
	})
}

func TestAHardLinkToARemovedFileStaysWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFreeRig(t)
		backup := r.path + ".backup"
		r.must(os.Link(r.path, backup))
		r.remove(true)
		r.wantSteps("with a hard link")
		if info, err := os.Stat(backup); err != nil || info.Size() != r.sizeBytes {
			t.Errorf("the link is %v: %v", info, err)
		}
	})
}

func TestAReaderOfARemovedFileGetsAllOfIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFreeRig(t)
		reader, err := os.Open(r.path)
		r.must(err)
		defer reader.Close()
		r.remove(true)
		got := make([]byte, r.sizeBytes)
		if n, err := reader.ReadAt(got, 0); err != nil || !bytes.HasPrefix(got, []byte("records")) {
			t.Errorf("the reader gets %d bytes: %v", n, err)
		}
	})
}

// Freeing may take longer than a stop is given, so the logs are closed first.
func TestCloseLeavesTheFreeingForLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFreeRig(t)
		r.remove(false)
		r.must(r.Close())
		if r.isFreed() {
			t.Error("Close has freed the file")
		}
	})
}
