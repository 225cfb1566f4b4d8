package log

import (
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// After a kill, a start sees names that are not durable yet. It must not remove anything because of them.
func TestTieredLogSurvivesAPowerCutInTheStartAfterAKill(t *testing.T) {
	seed := testkit.Seed(t)
	for name, c := range tieredChanges {
		t.Run(name, func(t *testing.T) {
			for n := int64(1); ; n++ {
				mem, killed := c.killBeforeSyncDir(t, n)
				if !killed {
					return
				}
				for _, cut := range powerCutsInAStart(t, mem, seed) {
					after := restarted(t, cut.Left)
					err := c.allows(after.l)
					after.crash()
					if err != nil {
						t.Fatalf("kill %d, then a power cut after %s %s with seed %d: %v", n, cut.After.Kind, cut.After.Path, cut.Seed, err)
					}
				}
			}
		})
	}
}

// killBeforeSyncDir ends the process before the nth fsync of a directory in the change, and reports whether there is one.
func (c tieredChange) killBeforeSyncDir(t *testing.T, n int64) (*vfs.Mem, bool) {
	var armed atomic.Bool
	var syncs atomic.Int64
	mem := vfs.NewMem()
	d := c.before.on(t, errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if armed.Load() && op.Kind == errfs.SyncDir {
			syncs.Add(1)
		}
		if syncs.Load() >= n && op.Kind.Changes() {
			return &errfs.Fault{Err: syscall.EIO}
		}
		return nil
	}}))
	armed.Store(true)
	_ = c.do(d)
	killed := syncs.Load() >= n
	d.crash()
	return mem, killed
}

// powerCutsInAStart starts a broker, and returns what power cuts leave after each removal or rename in its log.
func powerCutsInAStart(t *testing.T, mem *vfs.Mem, seed uint64) (cuts []errfs.Crash) {
	const cutsPerOperation = 2
	var mu sync.Mutex
	d, err := startDisks(errfs.Wrap(mem, errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind != errfs.Remove && op.Kind != errfs.Rename || !strings.Contains(op.Path, testTP.String()) {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for range cutsPerOperation {
			seed++
			left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 50, Seed: seed})
			cuts = append(cuts, errfs.Crash{After: op, Seed: seed, Left: left})
		}
	}}), "/a", "/b")
	need(t, err)
	d.crash()
	return cuts
}
