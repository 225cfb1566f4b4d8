package world

import (
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/run"
)

// harm is what faults may have done to the files of a replica. It ends when a later process of its node has the replica
// in sync, and without a gap. Only faults set it, and never what a node or a client says.
type harm struct {
	// sinceOffset is the end of the metadata at the last of these faults, and process the one that ran then, or had run last.
	sinceOffset int64
	process     *machine.Process

	// mayLookDamaged is set if the manual says that the partition may wait for an unclean election because of this replica.
	mayLookDamaged bool
	// mayLackEnd is set if the log may end earlier than it did. The replica's owed says how much earlier.
	mayLackEnd bool
	// isSlip is set if a person has taken records, which unlike a power cut may also be fsynced ones and markers.
	isSlip bool
	// mayLackAny is set if records before the end of the log may be gone too.
	mayLackAny bool
	// isOldCopy is set if the log is an earlier one. It may end where the others do, and still lack a deletion.
	isOldCopy bool
}

// excuse lets an electable replica lack committed records. It ends with the harm, or when the replica's broker has
// registered again and the replica is not electable. To become electable again, it must then catch up.
type excuse struct {
	// mayLead is set for an old copy that the manual does not promise to keep from being elected.
	mayLead bool
}

const (
	// cutIsUnderWayFor is how long after a change of its segments a crash may leave a log that looks damaged.
	cutIsUnderWayFor = 6 * time.Second
	// repairTakes is how long after a failed operation a disk may still lack the fsync that should have followed it.
	repairTakes = 10 * time.Second
)

// harmTo returns the harm of a replica, for a new fault to add to.
func (w *world) harmTo(p *partition, n *node) *harm {
	r := &p.replicas[n.id]
	if r.harm == nil {
		r.harm = &harm{}
	}
	r.harm.sinceOffset = w.metadata.Offset
	r.harm.process = n.process
	return r.harm
}

// excuseBelow says that a replica may have lost its records from an offset on. It returns nil if the node has no such replica.
func (w *world) excuseBelow(p *partition, n *node, offset int64) *harm {
	r := &p.replicas[n.id]
	if p.state == nil || !p.state.HasReplica(n.id) && r.end == 0 {
		return nil
	}
	h := w.harmTo(p, n)
	h.mayLackEnd = true
	r.owed.lower(offset)
	if r.excuse == nil {
		r.excuse = &excuse{}
	}
	w.updateExcuses(p)
	return h
}

// excuseEnd says that a slip may have taken the end of a log, of any length.
func (w *world) excuseEnd(p *partition, n *node) *harm {
	h := w.excuseBelow(p, n, 0)
	if h != nil {
		h.isSlip = true
		h.mayLookDamaged = true
	}
	return h
}

// excuse says that a slip may have taken any records from a log.
func (w *world) excuse(p *partition, n *node) {
	if h := w.excuseEnd(p, n); h != nil {
		h.mayLackAny = true
	}
}

// excuseAll says that each log of a node may be gone, or may be an older one.
func (w *world) excuseAll(n *node) {
	for _, p := range w.partitions {
		w.excuseEnd(p, n)
	}
}

// excusePowerCut follows durability.md. A power cut takes nothing from a strict log, and only the newest records from
// another. But if a later write has reached the disk and an earlier one has not, the log looks damaged.
func (w *world) excusePowerCut(n *node, survivingPercent int) {
	w.look()
	if survivingPercent == 100 {
		return
	}
	isTorn := survivingPercent > 0 || n.diskHasFailedWithin(repairTakes)
	for _, p := range w.partitions {
		if !p.topic.isStrict {
			w.excuseBelow(p, n, p.replicas[n.id].owed.durableBelow)
		}
		if isTorn {
			w.harmTo(p, n).mayLookDamaged = true
		}
	}
}

// noteCrash follows replication.md: a crash in the middle of a truncation looks like damage.
func (w *world) noteCrash(n *node) {
	for _, p := range w.partitions {
		if p.replicas[n.id].mayBeCutting() {
			w.harmTo(p, n).mayLookDamaged = true
		}
	}
}

// watchCut gives a truncation more time while its disk is in trouble. A process that ends in such trouble may leave it
// unfinished, as a crash does.
func (w *world) watchCut(p *partition, n *node) {
	switch r := &p.replicas[n.id]; {
	case !r.mayBeCutting():
	case n.isHeldUp() || n.isUp() && n.host.Disk.Slowness > 0:
		r.changedFilesAt = machine.Now()
	case !n.isUp() && n.diskHasFailedWithin(repairTakes):
		w.harmTo(p, n).mayLookDamaged = true
	}
}

func (n *node) diskHasFailedWithin(past time.Duration) bool {
	return n.diskFailedAt > 0 && machine.Now() < n.diskFailedAt+past
}

func (r *replica) mayBeCutting() bool {
	return r.changedFilesAt > 0 && machine.Now() < r.changedFilesAt+cutIsUnderWayFor
}

// noteMissedFaults is for a partition that the model did not have yet when a fault came. It has had no records then.
func (p *partition) noteMissedFaults() {
	for i := range p.replicas {
		p.replicas[i].harm = &harm{mayLookDamaged: true}
	}
}

// isHarmed reports whether the harm of any assigned replica meets a condition.
func (p *partition) isHarmed(condition func(*harm) bool) bool {
	return p.state != nil && slices.ContainsFunc(p.state.Replicas, func(id int32) bool {
		h := p.replicas[id].harm
		return h != nil && condition(h)
	})
}

func (p *partition) mayNeedElection() bool {
	return p.mayHaveLost || p.isHarmed(func(h *harm) bool { return h.mayLookDamaged })
}

// updateExcuses ends the excuses that are over, and notes whether the next leader may lack committed records.
func (w *world) updateExcuses(p *partition) {
	hasExcuse := false
	hasSoundReplica := false
	for _, n := range w.nodes {
		r := &p.replicas[n.id]
		isCandidate := p.isComplete(n.id) || p.isProposed(n.id) || slices.Contains(p.state.LastKnownELR, n.id)
		if r.excuse != nil && !isCandidate && w.isBack(n, r.harm) {
			r.excuse = nil
		}
		hasExcuse = hasExcuse || r.excuse != nil
		hasSoundReplica = hasSoundReplica || r.excuse == nil && p.isComplete(n.id)
	}
	switch {
	case hasExcuse && !hasSoundReplica:
		p.mayElectLoss = true
	case p.hasJudgedLeader() && p.replicas[p.state.Leader].excuse == nil:
		p.mayElectLoss = false
	}
}

// isBack reports whether a node has started and registered since a harm.
func (w *world) isBack(n *node, h *harm) bool {
	broker, isRegistered := w.metadata.Cluster.Broker(n.id)
	return isRegistered && broker.Epoch > h.sinceOffset && n.isServing && n.process != h.process
}

// endHarm ends the harm of a replica that is sound again.
func (w *world) endHarm(p *partition, n *node) {
	r := &p.replicas[n.id]
	isInSync := r.Log != nil && p.state.InISR(n.id) && p.isElectable(n.id) && p.hasJudgedLeader()
	if r.harm != nil && isInSync && !r.hasGap && w.isBack(n, r.harm) {
		r.harm = nil
		r.excuse = nil
	}
}

// stopChecking is for the losses that the model cannot follow. For the rest of the run, only service is checked.
func (w *world) stopChecking(p *partition, reason string) {
	if !p.mayHaveLost {
		w.tell("%v may have lost any records: %s", p, reason)
		w.count("unchecked, because " + reason)
	}
	p.mayHaveLost = true
	w.forgetProducers(p, anyFlight)
}

// countChecked enters in the result how many partitions end the run with any check turned off, or any harm that has not ended.
func (w *world) countChecked() {
	w.look()
	for _, p := range w.partitions {
		w.count(run.Partitions)
		switch {
		case p.mayHaveLost || p.mayElectLoss || p.isHarmed(func(*harm) bool { return true }):
			w.count(run.UncheckedForLoss)
		case p.mayStillRepeat():
			w.count(run.UncheckedForRepeats)
		}
	}
}
