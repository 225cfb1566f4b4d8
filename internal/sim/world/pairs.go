package world

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

const pairOfFaults = "pair-of-faults"

// harmTwoReplicas removes or damages a segment on each of two nodes, in the logs that they share. One lies below an
// offset and the other above it. So no record is lost, but neither replica may take the other for whole.
func harmTwoReplicas(w *world, f fault) {
	if f.partition.state == nil || len(f.partition.state.Replicas) < 2 {
		return
	}
	replicas := f.partition.state.Replicas
	order := w.Random.Perm(len(replicas))
	first, second := w.node(replicas[order[0]]), w.node(replicas[order[1]])
	f.node = first
	if !w.beginSlip(f) {
		return
	}
	below, above := map[*partition]offsetRange{}, map[*partition]offsetRange{}
	machine.Alone(func() {
		w.eachLog(first.host.Disk.Files, first, func(p *partition, _ string, bases []int64) {
			if w.bearsTwoFaults(p) && p.state.HasReplica(second.id) {
				divide := min(bases[len(bases)/2], p.committed)
				below[p] = offsetRange{0, divide}
				above[p] = offsetRange{divide, p.committed}
			}
		})
	})
	w.changeWhileDown(first, func(files *vfs.Mem) { w.harmSegments(files, first, below) })
	w.changeWhileDown(second, func(files *vfs.Mem) { w.harmSegments(files, second, above) })
	for _, n := range []*node{first, second} {
		pick(w, n.stop, n.stop, n.kill)(w.UpTo(time.Second))
	}
	w.awaitStart(first)
	w.awaitStart(second)
	w.endSlip()
}

type offsetRange struct{ from, end int64 }

// bearsTwoFaults leaves out a compacted log with transactions. If no replica has all of it, it is put together from
// parts, and one cleaner may have removed the marker of a batch that the other has left.
func (w *world) bearsTwoFaults(p *partition) bool {
	hasTransactions := slices.ContainsFunc(p.writes, func(wr *write) bool { return wr.transaction != nil })
	return w.bearsDamage(p) && !p.topic.isTiered() && !(p.topic.isCompacted && hasTransactions)
}

// harmSegments takes one fsynced segment of each log, which lies within the range of its partition.
func (w *world) harmSegments(files *vfs.Mem, n *node, ranges map[*partition]offsetRange) {
	w.eachLog(files, n, func(p *partition, dir string, bases []int64) {
		within := ranges[p]
		old := fsyncedSegments(files, p, dir, bases, within.end)
		old = slices.DeleteFunc(old, func(base int64) bool { return base < within.from })
		if len(old) == 0 {
			return
		}
		w.count("halves of a pair of faults")
		for _, wr := range p.writes { // a key that was deleted may come back in a log of parts
			wr.mayBeCompacted = wr.mayBeCompacted || wr.isTombstone
		}
		base := pick(w, old[0], pick(w, old...))
		if w.Chance(50) {
			w.flipBitInBatch(files, filepath.Join(dir, segment.FileName(base, segment.LogSuffix)), n, p)
			return
		}
		w.tell("  %v loses the segment %d on node %d", p, base, n.id)
		p.replicas[n.id].hasGap = true
		w.removeSegments(files, dir, []int64{base})
	})
}
