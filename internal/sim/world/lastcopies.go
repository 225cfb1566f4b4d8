package world

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/sim/lastcopy"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// watchRemovals judges what the node does to its disk. Faults and the operator go past that hook.
func (w *world) watchRemovals(n *node) {
	next := n.host.Disk.OnChange
	n.host.Disk.OnChange = func(op errfs.Op) {
		next(op) // which looks at the partition, and may cut the power
		if w.Current() == n.process && n.isUp() {
			machine.Alone(func() { w.checkRemoval(n, op) })
		}
	}
}

func (w *world) checkRemoval(n *node, op errfs.Op) {
	removal, removes := lastcopy.RemovalBy(op, n.host.Disk.Files)
	if !removes {
		return
	}
	p := w.partitionOf(removal.Partition.Topic, removal.Partition.Partition)
	if p == nil || !w.mustBeOnDisks(p) {
		return
	}
	w.count("judged removals")
	if lost := removal.LastCopies(p.owedCopies(), w.disksBeside(n)); len(lost) > 0 {
		w.fail(promise.LastCopyStays, "with %q of %s, node %d takes the last copy of %v, and of %d more records: %s",
			op.Kind, op.Path, n.id, w.writes[lost[0].ID], len(lost)-1, p.describe())
	}
}

// mustBeOnDisks is false if retention or the bucket may take any record, and while a loss is allowed whose extent the
// model does not know.
func (w *world) mustBeOnDisks(p *partition) bool {
	mayLose := p.mayHaveLost || p.mayElectLoss || p.uncleanElection != nil
	return slices.Contains(w.partitions, p) && p.state != nil && !mayLose && !p.topic.isTiered() && !p.topic.hasRetention
}

func (p *partition) owedCopies() lastcopy.Partition {
	owed := lastcopy.Partition{Start: max(p.deletableBelow(), p.highestStart), End: p.committed, IsCompacted: p.topic.isCompacted}
	for _, l := range p.lost {
		owed.End = min(owed.End, l.from)
	}
	for _, wr := range p.writes {
		owed.Writes = append(owed.Writes, lastcopy.Write{
			ID: uint32(wr.id), Key: wr.key, Offset: wr.offset, IsTombstone: wr.isTombstone,
			IsKept:    wr.isKept() && !wr.mayBeCompacted,
			MayRepeat: wr.mayRepeat || p.wasForgottenBefore(wr.offset, endless),
		})
	}
	return owed
}

// disksBeside returns those of the other brokers, and those that the operator may yet put back.
func (w *world) disksBeside(n *node) (disks []vfs.FS) {
	for _, other := range w.nodes {
		if other != n {
			disks = append(disks, other.host.Disk.Files)
		}
		if other.beforeSlip != nil {
			disks = append(disks, other.beforeSlip)
		}
	}
	return disks
}
