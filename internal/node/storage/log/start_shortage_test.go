package log

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// An offline data directory stays so until the next start, although nothing is wrong with its disk.
func TestAStartWithoutDescriptorsEndsAndTakesNoDiskOffline(t *testing.T) {
	opens := []errfs.Kind{errfs.Create, errfs.OpenReadWrite, errfs.Open, errfs.List, errfs.SyncDir}
	for _, clean := range []bool{true, false} {
		_, before, want := twoRuns(t, clean)
		for failing := int64(1); ; failing++ {
			disk := cloneDisk(before)
			var opened atomic.Int64
			short := errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				if slices.Contains(opens, op.Kind) && strings.HasPrefix(op.Path, "/a") && opened.Add(1) == failing {
					return &errfs.Fault{Err: syscall.EMFILE}
				}
				return nil
			}}
			startOrEnd(t, errfs.Wrap(disk, short))
			b := mustOpenTwoDisks(t, disk, true)
			if got := b.state(); got != want {
				t.Errorf("after open %d has failed:\n got %s\nwant %s", failing, got, want)
			}
			b.kill()
			if opened.Load() < failing {
				break
			}
		}
	}
}

// startOrEnd requires that a start has both data directories, or ends for lack of descriptors.
func startOrEnd(t *testing.T, disk vfs.FS) {
	t.Helper()
	b, err := openTwoDisks(t, disk, true)
	if errors.Is(err, syscall.EMFILE) {
		return
	}
	need(t, err)
	defer b.kill()
	if len(b.set.Failed) > 0 || slices.ContainsFunc(b.set.Dirs, (*logdir.Dir).IsOffline) {
		t.Errorf("a data directory is offline: %v\n%s", b.set.Failed, &b.logged)
	}
}
