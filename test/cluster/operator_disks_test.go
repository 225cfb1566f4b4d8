package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	n := pick(o.random, o.machines()...)
	o.replaceDisk(n, n.dirs[0], n.metadataDir)
	o.votersShort = true
	return n
}

// catchingUp is the file that a voter has until it has caught up, and counts again.
func (n *node) catchingUp() string {
	return filepath.Join(n.metadataDir, "__cluster_metadata-0", "log-too-short")
}

func (o *operator) awaitVoters() {
	o.t.Helper()
	for _, n := range o.controllers() {
		o.await("all voters to count", func(context.Context) error {
			if _, err := os.Stat(n.catchingUp()); !errors.Is(err, fs.ErrNotExist) {
				return fmt.Errorf("node %d has not caught up: %v", n.id, err)
			}
			return nil
		})
	}
	o.votersShort = false
}

func (o *operator) replaceDisk(n *node, dirs ...string) {
	o.duplicate(n)
	o.tell("kill node %d, empty %v, format and start", n.id, dirs)
	n.Kill()
	for _, dir := range dirs {
		o.must(os.RemoveAll(dir))
	}
	o.dropCopy(n)
	o.flush(n)
	o.must(n.Node.Format())
	o.start(n)
}

// carryToNewDisk gives a node a new data directory with the contents of the old one. It also has
// the partitions that have no other replica.
func carryToNewDisk(o *operator) *node {
	n := o.anyNode()
	o.tell("stop node %d, carry its partitions to a new directory and start", n.id)
	n.Stop()
	old := n.dirs[0] + ".old"
	o.must(os.Rename(n.dirs[0], old))
	o.must(n.Node.Format())
	o.must(os.Remove(filepath.Join(old, "meta.properties")))
	testkit.Run(o.t, "cp", "-a", old+"/.", n.dirs[0])
	o.must(os.RemoveAll(old))
	o.dropCopy(n)
	o.flush(n)
	o.start(n)
	return n
}

func restoreDataDisk(o *operator) *node {
	n := o.anyNode()
	o.restore(n, n.dirs[0])
	o.start(n)
	return n
}

// restoreOnlyDisk sets a voter's metadata log back too, and marks it as the manual says.
func restoreOnlyDisk(o *operator) *node {
	n := pick(o.random, o.controllers()...)
	o.restore(n, n.dirs[0], n.metadataDir)
	o.must(os.WriteFile(n.catchingUp(), nil, 0o644))
	o.flush(n)
	o.start(n)
	o.votersShort = true
	return n
}

// restore kills a node and puts a snapshot in the place of its directories. That is the one which
// an earlier step has left, or else one that is seconds old.
func (o *operator) restore(n *node, dirs ...string) {
	if o.copies[n] == "" {
		o.spread("table")
		o.copyDisk(n)
		o.churn("table")
	}
	o.duplicate(n)
	o.copyDisk(pick(o.random, o.others(n)...))
	o.awaitPlacement(o.nodes...)
	o.tell("kill node %d, restore %v and start", n.id, dirs)
	n.Kill()
	for _, dir := range dirs {
		o.must(copyTree(o.t.Context(), filepath.Join(o.copies[n], filepath.Base(dir)), dir))
	}
	o.flush(n)
	o.dropCopy(n)
}

// flush keeps a power cut from undoing what the operator has done to a disk.
func (o *operator) flush(n *node) {
	for _, disk := range n.disks {
		testkit.Run(o.t, "sync", "--file-system", disk.Mount)
	}
}

func (o *operator) copyDisk(n *node) {
	o.tell("copy the disk of node %d", n.id)
	o.dropCopy(n)
	o.copies[n] = filepath.Join(n.Node.Home, "copy")
	n.Freeze()
	defer n.Thaw()
	o.await("a copy", func(ctx context.Context) error { return copyTree(ctx, n.disks[0].Mount, o.copies[n]) })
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
