package world

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// slips happen to the files of one node while it is down, in a cluster whose replicas are all in sync. Other faults go
// on meanwhile. If the node then refuses to start, the operator puts the files back.
var slips = []faultKind{
	{name: "slip:file", percent: 12, work: slipOfOneFile},
	{name: "slip:new-disk", percent: 8, work: replaceDisk},
	{name: "slip:emptied-disks", percent: 10, work: emptyDisks},
	{name: "slip:late-mount", percent: 4, work: mountLate},
	{name: "slip:late-disk", percent: 8, work: mountAfterStart},
	{name: "slip:old-copy", percent: 25, work: restoreOldCopy},
	{name: "slip:freed-disk", percent: 15, work: freeDisk},
	{name: "slip:lost-ends", percent: 20, target: leaderOfPartition, work: loseEnds},
	{name: "slip:second-pass", percent: 8, work: copyInTwoPasses},
}

// slip stops or kills the node, lets change work on its files, and returns when the node serves again. change excuses the
// replicas from which it may take records.
func (w *world) slip(f fault, change func(files *vfs.Mem)) { w.slipAfter(f, func() {}, change) }

// slipAfter calls prepare while the node still runs.
func (w *world) slipAfter(f fault, prepare func(), change func(files *vfs.Mem)) {
	if !w.beginSlip(f) {
		return
	}
	n := f.node
	prepare()
	w.changeWhileDown(n, change)
	pick(w, n.stop, n.kill, n.kill)(w.UpTo(time.Second))
	if w.Chance(50) {
		w.takeDownReplicas(f.partition, n)
	}
	w.awaitStart(n)
	w.endSlip()
}

// beginSlip returns false unless the cluster is whole, or soon becomes so.
func (w *world) beginSlip(f fault) bool {
	for until := machine.Now() + 2*time.Second; w.whole() != nil && machine.Now() < until; {
		time.Sleep(20 * time.Millisecond)
	}
	if len(w.nodes) == 1 || w.isSlipping || w.whole() != nil {
		return false
	}
	w.announce(f)
	w.isSlipping = true
	return true
}

// changeWhileDown lets change work on the files of a node before its next start.
func (w *world) changeWhileDown(n *node, change func(files *vfs.Mem)) {
	n.whileDown = func() {
		disk := n.host.Disk
		before := disk.AfterPowerCut(100)
		files := disk.AfterPowerCut(100)
		w.look()
		for _, p := range w.partitions {
			if int(n.id) < len(p.replicas) {
				w.harmTo(p, n).mayLookDamaged = true
			}
		}
		n.beforeSlip = before
		disk.Files = files
		machine.Alone(func() { change(files) })
		disk.Files = disk.AfterPowerCut(100) // the operator's changes are durable
		n.onRefusal = func() {
			w.tell("the operator puts the files of node %d back", n.id)
			n.refusals++
			n.beforeSlip = nil
			disk.Files = before
		}
	}
}

func (w *world) awaitStart(n *node) {
	w.await(promise.Serves, func(context.Context) error {
		if n.whileDown != nil || !n.isServing {
			return fmt.Errorf("node %d does not start after a slip", n.id)
		}
		return nil
	})
}

// endSlip allows the next slip as soon as the cluster is whole.
func (w *world) endSlip() {
	w.clientHost.Start(func() {
		for w.whole() != nil {
			time.Sleep(100 * time.Millisecond)
		}
		w.isSlipping = false
		w.oldCopy = nil
	})
}

// slipOfOneFile removes, empties or damages any file in a data directory, or puts an older copy of it back.
func slipOfOneFile(w *world, f fault) {
	older := f.node.host.Disk.AfterPowerCut(100)
	time.Sleep(f.lasts)
	w.slip(f, func(files *vfs.Mem) {
		path := pick(w, w.filesBelow(files, pick(w, f.node.config.DataDirs...))...)
		data := w.readFile(files, path)
		how := pick(w, "removes", "empties", "halves", "flips a bit of", "restores an older")
		w.tell("the operator %s %s on node %d", how, path, f.node.id)
		w.excuseSlipOf(path, f.node)
		switch {
		case how == "removes":
			w.must(files.Remove(path))
		case how == "empties":
			w.writeFile(files, path, nil)
		case how == "halves":
			w.writeFile(files, path, data[:len(data)/2])
		case how == "restores an older":
			if _, err := older.Stat(path); err == nil {
				w.writeFile(files, path, w.readFile(older, path))
			}
		case len(data) > 0 && !strings.HasSuffix(path, ".log"): // only a read finds damage in a segment (durability.md)
			data[w.Random.IntN(len(data))] ^= 1
			w.writeFile(files, path, data)
		}
	})
}

// rebuiltFiles are those in a partition's directory whose loss costs nothing (durability.md).
var rebuiltFiles = []string{".index", ".timeindex", ".txnindex", ".snapshot", "leader-epoch-checkpoint", "partition.metadata"}

func (w *world) excuseSlipOf(path string, n *node) {
	isRebuilt := slices.ContainsFunc(rebuiltFiles, func(suffix string) bool { return strings.HasSuffix(path, suffix) })
	if p := w.partitionAt(path); p != nil && !isRebuilt {
		w.excuse(p, n)
	}
	if strings.HasPrefix(filepath.Base(path), "journal.") {
		w.excuseAll(n)
	}
}

func replaceDisk(w *world, f fault) {
	w.slip(f, func(files *vfs.Mem) {
		dir := pick(w, f.node.config.DataDirs...)
		w.tell("node %d gets a new disk at %s", f.node.id, dir)
		w.emptyDisk(files, f.node, dir)
		f.node.needsFormat = true
	})
}

func (n *node) hasLog(files *vfs.Mem, p *partition) bool {
	return slices.ContainsFunc(n.config.DataDirs, func(dir string) bool {
		_, err := files.Stat(filepath.Join(dir, p.TopicPartition.String()))
		return err == nil
	})
}

// emptyDisks empties the disk with the metadata log, the data disks, or all. Nobody formats them.
func emptyDisks(w *world, f fault) {
	n := f.node
	w.slip(f, func(files *vfs.Mem) {
		if w.isChangingVoters {
			return
		}
		dirs := pick(w, []string{metadataDisk}, n.config.DataDirs, append(slices.Clone(n.config.DataDirs), metadataDisk))
		w.tell("%v of node %d are emptied", dirs, n.id)
		w.count("emptied nodes")
		for _, dir := range dirs {
			w.must(files.RemoveAll(dir))
			w.must(files.MkdirAll(dir))
		}
		w.excuseAll(n)
	})
}

// mountLate hides a data directory. A node with another one does not refuse, but waits for the mount, and the operator
// does not keep it waiting.
func mountLate(w *world, f fault) {
	n := f.node
	var hiddenAt time.Duration
	isOver := false
	defer func() { isOver = true }()
	w.clientHost.Start(func() {
		for !isOver && (hiddenAt == 0 || machine.Now() < hiddenAt+time.Second) {
			time.Sleep(100 * time.Millisecond)
		}
		if !isOver && n.onRefusal != nil {
			n.whileDown, n.onRefusal = n.onRefusal, nil
			n.kill(0)
		}
	})
	w.slip(f, func(files *vfs.Mem) {
		dir := pick(w, n.config.DataDirs...)
		w.tell("%s is not mounted on node %d", dir, n.id)
		w.must(files.RemoveAll(dir))
		w.must(files.MkdirAll(dir))
		hiddenAt = machine.Now()
	})
}

// restoreOldCopy puts a snapshot back, without the file "lost-records" that backup.md asks for. A controller gets the
// file "log-too-short". The manual promises no loss only for some partitions.
func restoreOldCopy(w *world, f fault) {
	if brokers := w.nodes[min(3, len(w.nodes)):]; len(brokers) > 0 && !brokers[0].isController && w.Chance(70) {
		f.node = pick(w, brokers...) // which can come back before the others, since no quorum waits for it
		f.partition = w.partitionOn(f.node)
	}
	n := f.node
	w.look()
	snapshot := n.host.Disk.AfterPowerCut(100)
	voterChanges := w.voterChanges
	var unsafe []*partition
	for _, p := range w.partitions {
		if p.replicas[n.id].end > p.committed {
			unsafe = append(unsafe, p)
		}
	}
	time.Sleep(w.UpTo(6 * time.Second))
	w.slipAfter(f, func() { w.mayLeaveAlone(n) }, func(files *vfs.Mem) {
		if w.isChangingVoters || w.voterChanges != voterChanges {
			return // voters.md forbids a backup from before a change of the voters
		}
		w.tell("node %d is restored from a snapshot", n.id)
		w.excuseAll(n)
		dirs := slices.Clone(n.config.DataDirs)
		if w.Chance(80) {
			dirs = append(dirs, metadataDisk)
			w.oldCopy = n
		}
		for _, p := range w.partitions {
			isGuarded := p.topic.isStrict && p.topic.minISR >= 2 && !slices.Contains(unsafe, p)
			if excuse := p.replicas[n.id].excuse; excuse != nil {
				w.harmTo(p, n).isOldCopy = true
				excuse.mayLead = w.oldCopy != nil && (!isGuarded || p.isMoving())
			}
		}
		for _, dir := range dirs {
			w.must(files.RemoveAll(dir))
			for _, path := range w.filesBelow(snapshot, dir) {
				w.writeFile(files, path, w.readFile(snapshot, path))
			}
		}
		if n.isController && w.oldCopy != nil {
			w.writeFile(files, metadataDisk+"/__cluster_metadata-0/log-too-short", nil)
		}
	})
}

// mayLeaveAlone often kills the other brokers, as far as the quorum can spare them. The node then leaves the ISR last and
// is back first, so that no replica contradicts it.
func (w *world) mayLeaveAlone(n *node) {
	if n.isController || w.Chance(40) {
		return
	}
	maySpareVoter := true
	for _, id := range w.someNodes(len(w.nodes)) {
		other := w.node(id)
		if other == n || other.isController && !maySpareVoter {
			continue
		}
		maySpareVoter = maySpareVoter && !other.isController
		other.kill(2*time.Second + w.UpTo(time.Second))
	}
	waitUpTo(500*time.Millisecond, func() bool {
		return !slices.ContainsFunc(w.nodes, func(other *node) bool {
			broker, isRegistered := w.metadata.Cluster.Broker(other.id)
			return !other.isUp() && isRegistered && !broker.Fenced
		})
	})
}

// noteReassignment follows backup.md: an old copy is harmless only while nobody reassigns the partition.
func (w *world) noteReassignment(p *partition) {
	if w.oldCopy != nil && p.replicas[w.oldCopy.id].excuse != nil {
		p.replicas[w.oldCopy.id].excuse.mayLead = true
	}
}

func (w *world) filesBelow(files *vfs.Mem, dir string) (paths []string) {
	names, err := files.List(dir)
	w.must(err)
	for _, name := range names {
		path := filepath.Join(dir, name)
		if w.stat(files, path).IsDir() {
			paths = append(paths, w.filesBelow(files, path)...)
		} else {
			paths = append(paths, path)
		}
	}
	return paths
}

func (w *world) stat(files *vfs.Mem, path string) fs.FileInfo {
	info, err := files.Stat(path)
	w.must(err)
	return info
}

func (w *world) readFile(files *vfs.Mem, path string) []byte {
	data := make([]byte, w.stat(files, path).Size())
	file, err := files.Open(path)
	w.must(err)
	defer file.Close()
	if len(data) > 0 {
		_, err = file.ReadAt(data, 0)
		w.must(err)
	}
	return data
}

func (w *world) writeFile(files *vfs.Mem, path string, data []byte) {
	w.must(files.MkdirAll(filepath.Dir(path)))
	file, err := files.Create(path)
	w.must(err)
	defer file.Close()
	_, err = file.WriteAt(data, 0)
	w.must(err)
}

// must is for errors that can only be the simulator's own.
func (w *world) must(err error) {
	if err != nil {
		w.fail(promise.Simulator, "%v", err)
	}
}
