package logdir_test

import (
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/noderecord"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

func openTwoDirectories(t *testing.T, fsys vfs.FS) *logdir.Set {
	t.Helper()
	o := options(fsys, "/a", "/b")
	o.Registers = true
	set, err := logdir.OpenAll(o)
	must(t, err)
	return set
}

func closeDirectories(t *testing.T, set *logdir.Set) {
	t.Helper()
	for _, d := range set.Dirs {
		must(t, d.Close())
	}
}

// A process ends between the rename of a record and the fsync of its directory. The next start reads that record, and
// tells the other directories its generation.
func TestAPowerCutDuringAStartAfterAKillMakesNoDirectoryLookOlder(t *testing.T) {
	mem := vfs.NewMem()
	isKilled := false
	set := openTwoDirectories(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if isKilled && op.Kind == errfs.SyncDir {
			return &errfs.Fault{Err: syscall.EIO}
		}
		return nil
	}}))
	isKilled = true
	b := set.Dirs[1]
	if err := b.SaveContents(noderecord.Contents{Generation: b.TakeKnown().Generation + 1}); err == nil {
		t.Fatal("the write has not been interrupted")
	}
	closeDirectories(t, set)

	var powerCuts []*vfs.Mem
	closeDirectories(t, openTwoDirectories(t, errfs.Wrap(mem, errfs.Hooks{Before: func(errfs.Op) *errfs.Fault {
		powerCuts = append(powerCuts, mem.CrashClone(vfs.CrashOptions{}))
		return nil
	}})))
	for step, disk := range powerCuts {
		set := openTwoDirectories(t, disk)
		for _, d := range set.Dirs {
			if d.Older {
				t.Errorf("%s looks like an old copy after a power cut at step %d", d.Path, step)
			}
		}
		closeDirectories(t, set)
	}
}
