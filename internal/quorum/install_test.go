package quorum

import (
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/vfs/errfs"
)

// TestShortageWhileASnapshotIsInstalled lets each operation of a node that catches up by a
// snapshot fail in turn. Only a failed fsync may end the node.
func TestShortageWhileASnapshotIsInstalled(t *testing.T) {
	for shortage, kinds := range map[syscall.Errno][]errfs.Kind{
		syscall.ENOSPC: {errfs.Create, errfs.OpenReadWrite, errfs.Write, errfs.Rename, errfs.Remove, errfs.Truncate, errfs.Sync},
		syscall.EMFILE: {errfs.Create, errfs.OpenReadWrite, errfs.Open, errfs.List, errfs.SyncDir},
	} {
		for _, observer := range []bool{false, true} {
			t.Run(fmt.Sprintf("%v, observer %v", shortage, observer), func(t *testing.T) {
				at := int64(1)
				for failInstallAt(t, observer, at, shortage, kinds) {
					at++
				}
				if at < 10 {
					t.Errorf("only %d operations were tried", at)
				}
			})
		}
	}
}

// failInstallAt reports whether the node had that many operations of these kinds.
func failInstallAt(t *testing.T, observer bool, at int64, shortage error, kinds []errfs.Kind) bool {
	var failed atomic.Pointer[errfs.Op]
	withTrio(t, 1, func(t *testing.T, c *trio) {
		c.addObserver()
		_, id, _ := c.roles()
		if observer {
			id = 4
		}
		c.crash(id, 0)
		c.snapshotLeader("s")
		c.propose("after")
		var left atomic.Int64
		o := c.options(id)
		o.FS = errfs.Wrap(o.FS, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if slices.Contains(kinds, op.Kind) && left.Add(-1) == 0 {
				failed.Store(&op)
				return &errfs.Fault{Err: shortage}
			}
			return nil
		}})
		n := c.openWith(o)
		left.Store(at)
		c.until("the node has caught up or ended", func() bool { return c.has(id, "after") || n.Status().Failed != nil })
		left.Store(0)
		if err := n.Status().Failed; err != nil {
			if op := failed.Load(); op == nil || op.Kind != errfs.Sync {
				t.Errorf("%+v has ended the node: %v", op, err)
			}
			mustClose(t, n)
			c.open(id)
		}
		c.agree("after")
		c.crash(id, 0)
		c.open(id)
		c.until("it starts again", func() bool { return c.has(id, "last") })
	})
	return failed.Load() != nil
}

// onSnapshot is a listener that calls itself for each snapshot.
type onSnapshot func(*SnapshotReader)

func (f onSnapshot) OnSnapshot(r *SnapshotReader) { f(r) }
func (onSnapshot) OnCommitted(Committed)          {}
func (onSnapshot) OnLeadership(Leadership)        {}

// While one listener reads a snapshot, a newer one may delete the file.
func TestAllListenersGetASnapshotThatIsDeletedMeanwhile(t *testing.T) {
	withTrio(t, 1, func(t *testing.T, c *trio) {
		_, id, _ := c.roles()
		c.crash(id, 0)
		c.snapshotLeader("s")
		disk := c.disks[id]
		n := c.openWith(c.options(id), onSnapshot(func(r *SnapshotReader) {
			if err := disk.Remove(testLogDir + r.ID.name() + snapshotSuffix); err != nil {
				t.Error(err)
			}
		}))
		c.until("the second listener has it", func() bool { return c.has(id, "s1") || n.Status().Failed != nil })
		if err := n.Status().Failed; err != nil {
			t.Error(err)
		}
	})
}
