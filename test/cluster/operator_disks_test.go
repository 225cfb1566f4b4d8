package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// These are the operator's steps that replace and restore disks.

// duplicate adds a replica to each partition that only n has, so that its disk may be lost.
func (o *operator) duplicate(n *node) {
	o.replan(func(_ string, replicas []int32) []int32 {
		if other := pick(o.random, o.others(n)...); slices.Equal(replicas, []int32{n.id}) {
			return append(replicas, other.id)
		}
		return replicas
	})
	o.awaitPlacement(o.nodes...)
}

func replaceDataDisk(o *operator) *node {
	n := o.anyNode()
	o.replaceDisk(n, n.dirs[0])
	return n
}

// replaceOnlyDisk takes a voter's metadata log too.
func replaceOnlyDisk(o *operator) *node {
	n := o.anyNode()
	o.replaceDisk(n, n.dirs[0], n.metadataDir)
	return n
}

func (o *operator) replaceDisk(n *node, dirs ...string) {
	o.duplicate(n)
	o.tell("kill node %d, empty %v, format and start", n.id, dirs)
	n.Kill()
	for _, dir := range dirs {
		o.must(os.RemoveAll(dir))
	}
	o.dropCopy(n)
	testkit.Run(o.t, "sync", "--file-system", n.disk.Mount)
	n.formatDirs(o.t)
	o.start(n)
}

// restoreOldCopy puts a snapshot in the place of a node's data directory. The node gets the one that
// this step took the last time, or else one that is seconds old. Its metadata log stays.
func restoreOldCopy(o *operator) *node {
	n := o.anyNode()
	if o.copies[n] == "" {
		o.spread("table")
		o.copyDisk(n)
		o.churn("table")
	}
	o.duplicate(n)
	o.tell("kill node %d, restore its copy and start", n.id)
	n.Kill()
	o.must(os.RemoveAll(n.dirs[0]))
	testkit.Run(o.t, "cp", "-a", o.copies[n], n.dirs[0])
	testkit.Run(o.t, "sync", "--file-system", n.disk.Mount)
	o.dropCopy(n)
	o.copyDisk(pick(o.random, o.others(n)...))
	o.start(n)
	return n
}

func (o *operator) copyDisk(n *node) {
	o.tell("copy the data directory of node %d", n.id)
	o.dropCopy(n)
	o.copies[n] = filepath.Join(filepath.Dir(n.config), "copy")
	n.Freeze()
	defer n.Thaw()
	o.await("a copy", func(ctx context.Context) error { return copyTree(ctx, n.dirs[0], o.copies[n]) })
}

func (o *operator) dropCopy(n *node) {
	o.must(os.RemoveAll(o.copies[n]))
	delete(o.copies, n)
}

// copyTree fails if a file vanishes, which a frozen process can still cause with a call that it had begun.
func copyTree(ctx context.Context, from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "cp", "-a", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
