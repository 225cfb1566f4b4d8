package world

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// mountAfterStart lets a node do what it does without one of its data disks, and mounts that at a later restart. The
// disk then hides all that the node has written into the mount point.
func mountAfterStart(w *world, f fault) {
	if !w.beginSlip(f) {
		return
	}
	defer w.endSlip()
	n := f.node
	n.awaitsMount = true
	defer func() { n.awaitsMount = false }()
	dir := pick(w, n.config.DataDirs...)
	var late *vfs.Mem
	w.changeWhileDown(n, func(files *vfs.Mem) {
		w.tell("%s is not mounted on node %d, and will be long after its start", dir, n.id)
		late = n.beforeSlip
		w.emptyDisk(files, n, dir)
	})
	pick(w, n.stop, n.kill)(w.UpTo(time.Second))
	refusals := n.refusals
	w.awaitStart(n)
	if n.refusals > refusals {
		return // the operator has mounted it
	}
	time.Sleep(f.lasts)
	w.changeWhileDown(n, func(files *vfs.Mem) {
		w.tell("%s is mounted on node %d", dir, n.id)
		w.count("disks that come late")
		if len(w.filesBelow(files, dir)) > 0 {
			w.emptyDisk(files, n, dir)
		}
		for _, path := range w.filesBelow(late, dir) {
			w.writeFile(files, path, w.readFile(late, path))
		}
	})
	pick(w, n.stop, n.kill)(w.UpTo(time.Second))
	w.awaitStart(n)
}

// emptyDisk leaves the mount point, and excuses the replicas that no other disk of the node has.
func (w *world) emptyDisk(files *vfs.Mem, n *node, dir string) {
	w.must(files.RemoveAll(dir))
	w.must(files.MkdirAll(dir))
	for _, p := range w.partitions {
		if !n.hasLog(files, p) {
			w.excuseEnd(p, n)
		}
	}
}
