package quorum

import (
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// TestShortageWhileCatchingUp lets each operation of a node fail in turn, while it installs a
// snapshot or truncates its log. Only a failed fsync may end the node.
func TestShortageWhileCatchingUp(t *testing.T) {
	for shortage, kinds := range map[syscall.Errno][]errfs.Kind{
		syscall.ENOSPC: {errfs.Create, errfs.OpenReadWrite, errfs.Write, errfs.Rename, errfs.Remove, errfs.Truncate, errfs.Sync},
		syscall.EMFILE: {errfs.Create, errfs.OpenReadWrite, errfs.Open, errfs.List, errfs.SyncDir},
	} {
		for name, fallBehind := range waysToFallBehind {
			t.Run(fmt.Sprintf("%s, %v", name, shortage), func(t *testing.T) {
				at := int64(1)
				for failAt(t, fallBehind, at, shortage, kinds) {
					at++
				}
				if at < 5 {
					t.Errorf("only %d operations were tried", at)
				}
			})
		}
	}
}

// waysToFallBehind each stop a node, and return its id.
var waysToFallBehind = map[string]func(*trio) int32{
	"a voter needs a snapshot": func(c *trio) int32 {
		_, id, _ := c.roles()
		c.crash(id, 0)
		c.snapshotLeader("s")
		return id
	},
	"an observer needs a snapshot": func(c *trio) int32 {
		c.addObserver()
		c.roles()
		c.crash(4, 0)
		c.snapshotLeader("s")
		return 4
	},
	"a voter has segments that never committed": func(c *trio) int32 {
		id, _, _ := c.roles()
		old, _ := c.node(id)
		c.setCut(id, true)
		for i := range 50 {
			mustPropose(c.t, old, name(i))
		}
		c.settle()
		c.crash(id, 0)
		return id
	},
}

// failAt reports whether the node had that many operations of these kinds.
func failAt(t *testing.T, fallBehind func(*trio) int32, at int64, shortage error, kinds []errfs.Kind) bool {
	var failed atomic.Pointer[errfs.Op]
	withTrio(t, 1, func(t *testing.T, c *trio) {
		id := fallBehind(c)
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
