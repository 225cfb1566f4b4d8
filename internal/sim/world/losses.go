package world

import (
	"math"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	core "github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/inventory"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// Committed records are lost at one moment only: when a replica that lacks them begins to lead. The observer judges
// each new leader. If the manual allows its loss, the model drops those records, and all checks go on.

const endless = math.MaxInt64

// loss says that the leader of an epoch has lacked the committed offsets from from up to end.
type loss struct {
	from, end int64
	epoch     int32
	// reusedFrom is where that leader's own records begin.
	reusedFrom int64
}

// uncleanElection is one that the operator has asked for. Its leader must have the records below owedBelow.
type uncleanElection struct{ owedBelow int64 }

// noteElection follows replication.md. A partition without a leader waits for a complete replica that has lost
// nothing. So a replica that is elected in its place must have all records, whatever has happened to it.
func (w *world) noteElection(p *partition, before *image.Partition) {
	hadSoundReplica := false
	for _, n := range w.nodes {
		r := &p.replicas[n.id]
		if broker, ok := w.metadata.Cluster.Broker(n.id); ok {
			wasEligible := before != nil && slices.Contains(before.ELR, n.id) && p.state.HasReplica(n.id)
			hadSoundReplica = hadSoundReplica || wasEligible && r.excuse == nil && broker.Epoch == r.brokerEpoch
			r.brokerEpoch = broker.Epoch
		}
		if p.state.Leader != n.id {
			r.wasIncomplete = !p.isComplete(n.id)
		}
	}
	if p.state.Leader < 0 {
		return
	}
	switch leader := &p.replicas[p.state.Leader]; {
	case leader.excuse == nil || leader.brokerEpoch <= leader.harm.sinceOffset:
	case leader.excuse.mayLead:
		p.mayElectLoss = true
	case hadSoundReplica && before.Leader < 0:
		leader.excuse = nil
	case !p.topic.isStrict && before != nil && slices.Contains(before.LastKnownELR, p.state.Leader):
		p.mayElectLoss = true // its first follower may be in sync before the observer has seen it lead alone
	}
}

func (p *partition) hasJudgedLeader() bool {
	return p.state.Leader >= 0 && p.judgedEpoch >= p.state.LeaderEpoch
}

// awaitsJudgement reports whether a replica that may lack records is elected, and has not begun to lead.
func (p *partition) awaitsJudgement(id int32) bool {
	h := p.replicas[id].harm
	mayLack := p.uncleanElection != nil || p.mayElectLoss && h != nil && h.mayLackEnd
	return p.state.Leader == id && !p.hasJudgedLeader() && mayLack
}

// judgeLeader compares a new leader with the model, before its high watermark counts.
func (w *world) judgeLeader(p *partition, n *node) {
	r := &p.replicas[n.id]
	if r.Log == nil || r.View.Role != core.RoleLeader {
		return
	}
	var election *uncleanElection
	isNew := r.View.LeaderEpoch > p.judgedEpoch
	if isNew {
		election = p.uncleanElection
		p.uncleanElection = nil
		p.judgedEpoch = r.View.LeaderEpoch
		r.isStale = false
	}
	if election != nil {
		r.reportedBy = nil
	}
	var h harm
	if r.harm != nil {
		h = *r.harm
	}
	if h.mayLackAny && (p.mayElectLoss || election != nil) {
		w.stopChecking(p, "a replica with a damaged file leads")
	}
	if !isNew || p.mayHaveLost || election == nil && !h.mayLackEnd {
		return
	}
	// The leader may know of its election before any node has published that.
	isAllowed := election != nil || p.mayElectLoss || p.state.LeaderEpoch < r.View.LeaderEpoch
	if election != nil || h.isSlip && isAllowed || h.isOldCopy {
		p.deletedBelow = 0
		p.deletionsUndoneAt = machine.Now()
	}
	from := p.agreesBelow(r.Log, r.View.EpochStart)
	if from >= p.committed || !isAllowed {
		return // the checks of electable replicas find a loss that is not allowed
	}
	w.checkOwed(p, n, election)
	switch {
	case p.topic.isInternal || w.mirror != nil && p == w.mirror.copy:
		w.stopChecking(p, "a coordinator or a mirror has lost records")
	case election == nil && h.isSlip && !r.wasIncomplete && len(p.state.Replicas) > 1:
		w.stopChecking(p, "an old copy is elected cleanly, so its followers may keep other records")
	case r.hasGap:
		w.stopChecking(p, "a leader that has lost its end has a gap too")
	case (election != nil || h.isSlip) && p.mayHaveOpenTransaction(r.Log):
		w.stopChecking(p, "the marker of a transaction may be lost")
	default:
		p.topic.wentBack = p.topic.wentBack || h.isOldCopy
		reusedFrom := r.View.EpochStart
		if r.View.AwaitsBucket { // it continues after the tiered records
			reusedFrom = max(reusedFrom, w.bucketEnd(p))
		}
		w.followLoss(p, n, loss{from: from, end: p.committed, epoch: r.View.LeaderEpoch, reusedFrom: reusedFrom})
	}
}

// checkOwed requires that a leader which has lost records has lost no more than the faults could take.
func (w *world) checkOwed(p *partition, n *node, election *uncleanElection) {
	r := &p.replicas[n.id]
	kept, below := promise.LastSecond, r.owed.below
	if election != nil {
		kept, below = promise.NoLoss, election.owedBelow
	}
	if below <= p.highestStart {
		return
	}
	known, isKnown := p.epochAt[below-1]
	epoch, hasEpoch := hooks.EpochAt(r.Log, below-1)
	if r.Log.LogEndOffset() < below || isKnown && hasEpoch && epoch != known {
		w.fail(kept, "node %d leads without offset %d, which no fault could take: %s", n.id, below-1, p.describe())
	}
}

// agreesBelow returns the offset below which a log is known to have the committed records. Two logs that have the same
// leader epoch at an offset are equal up to there. What a leader has appended since epochStart does not count, because it
// may be deleted already, and its epoch with it.
func (p *partition) agreesBelow(l *log.Log, epochStart int64) int64 {
	end := min(l.LogEndOffset(), epochStart, p.committed)
	for ; end > l.LocalStartOffset(); end-- {
		known, isKnown := p.epochAt[end-1]
		if epoch, ok := hooks.EpochAt(l, end-1); isKnown && ok && epoch == known {
			break
		}
	}
	return end
}

func (p *partition) mayHaveOpenTransaction(l *log.Log) (isOpen bool) {
	if !slices.ContainsFunc(p.writes, func(wr *write) bool { return wr.transaction != nil }) {
		return false
	}
	machine.Alone(func() { isOpen = hooks.IsChanging(l) || len(l.Producers().InTransaction()) > 0 })
	return isOpen
}

// followLoss takes the offsets that a leader lacks out of the model.
func (w *world) followLoss(p *partition, leader *node, l loss) {
	w.tell("%v loses the offsets from %d up to %d, because node %d leads without them", p, l.from, l.end, leader.id)
	w.count("losses within their bounds")
	overwritten := p.keysWrittenFrom(l.from)
	for _, wr := range p.writes {
		wr.mayBeCompacted = wr.mayBeCompacted || overwritten[wr.key]
		if wr.offset >= l.from {
			wr.offset = -1
			wr.mayRepeat = true // an unclean election or the bucket may bring it back
		}
	}
	for offset := l.from; offset < l.end; offset++ {
		delete(p.at, offset)
		delete(p.epochAt, offset)
	}
	p.committed = l.from
	p.highestStart = min(p.highestStart, l.from)
	if p.markedBelow > l.from { // a leader may lose a marker that it has not acknowledged, and the one before is not known
		p.markedBelow = 0
	}
	// The leader may have a part of a compacted copy, which lacks the records of a transaction and ends before its marker.
	p.holds = slices.DeleteFunc(p.holds, func(h hold) bool { return h.at > l.from || p.topic.isCompacted })
	for i := range p.newLeaders {
		p.newLeaders[i].committed = min(p.newLeaders[i].committed, l.from)
	}
	for _, n := range w.nodes {
		p.replicas[n.id].owed.lower(l.from)
		p.replicas[n.id].isStale = n != leader
		p.replicas[n.id].lastLog = nil // it may be that of a dead process, with a high watermark in what is lost
	}
	p.lost = append(p.lost, l)
	p.losses++
	w.forgetProducers(p, anyFlight)
}

// keysWrittenFrom returns the keys of a compacted log that may have a record at or above an offset. A replica that has
// copied a compacted log only up to there may lack their older records too.
func (p *partition) keysWrittenFrom(offset int64) map[string]bool {
	keys := map[string]bool{}
	for _, wr := range p.writes {
		if p.topic.isCompacted && (wr.offset < 0 || wr.offset >= offset) {
			keys[wr.key] = true
		}
	}
	return keys
}

// isLost reports whether a record of a leader epoch is among those that the model has dropped.
func (p *partition) isLost(offset int64, epoch int32) bool {
	return slices.ContainsFunc(p.lost, func(l loss) bool { return offset >= l.from && epoch < l.epoch })
}

// isLostSince is like isLost, for a record that was sent when the partition had had so many losses.
func (p *partition) isLostSince(offset int64, losses int) bool {
	return slices.ContainsFunc(p.lost[losses:], func(l loss) bool { return offset >= l.from })
}

// isReused reports whether an offset has had another record before a loss. A group may have passed it by then.
func (p *partition) isReused(offset int64) bool {
	return slices.ContainsFunc(p.lost, func(l loss) bool { return l.from <= offset && offset < l.end })
}

// noticeLoss is called before an answer to a client is judged, which may be from a leader that is only a moment old.
func (w *world) noticeLoss(p *partition) {
	if p.uncleanElection != nil || p.isHarmed(func(h *harm) bool { return h.mayLackEnd }) {
		w.lookAt(p)
	}
}

// watchReports notes the partitions for which a node has told the controller of lost records. It removes their list then.
func (w *world) watchReports(n *node) {
	next := n.host.Disk.OnChange
	n.host.Disk.OnChange = func(op errfs.Op) {
		if op.Kind == errfs.Remove && filepath.Base(op.Path) == inventory.LostFile {
			listed, _ := checkpoint.ReadOffsets(n.host.Disk.Files, op.Path) // a file that is no list names nothing
			for _, p := range w.partitions {
				if _, isListed := listed[p.TopicPartition]; isListed && p.state != nil && len(p.state.Replicas)-len(p.state.AddingReplicas) > 1 {
					w.count("replicas that report lost records")
					p.replicas[n.id].reportedBy = n.process
				}
			}
		}
		next(op)
	}
}

// checkReport requires that a replica which has reported lost records does not lead before it has followed, unless a
// person says so. Another replica may have those records.
func (w *world) checkReport(p *partition, n *node, before *image.Partition) {
	r := &p.replicas[n.id]
	s := p.state
	if r.reportedBy != n.process || r.Log == nil || s.PartitionEpoch < r.View.PartitionEpoch {
		return // the newest metadata may not have its registration yet
	}
	// The step that ends a reassignment can take a replica into the ISR, elect it, and remove the leader that it has followed.
	endsMove := before != nil && before.Leader >= 0 && !s.HasReplica(before.Leader)
	// An old copy hands over to a follower that has all its committed records, and more.
	relievesOldCopy := before != nil && w.oldCopy != nil && before.Leader == w.oldCopy.id && w.oldCopy != n && w.oldCopy.isUp()
	// One image may have both its return to the ISR and its election.
	hasCaughtUp := s.Leader != n.id && p.isProposed(n.id)
	switch {
	case len(s.Replicas) == 1 || hasCaughtUp || s.InISR(n.id) && (len(s.ISR) > 1 || endsMove || relievesOldCopy):
		r.reportedBy = nil
	case p.uncleanElection != nil:
	case s.Leader == n.id || slices.Contains(s.LastKnownELR, n.id):
		w.fail(promise.LoserDoesNotLead, "node %d has reported lost records, and leads or will lead: %s", n.id, p.describe())
	}
}
