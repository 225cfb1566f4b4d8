package sim

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
)

// history is what the checks know about a partition, and no node does.
//
// checkAppend makes sure that a record follows the same records in every log. So a log
// that has the newest committed record has all of them, and no check needs to read a log.
type history struct {
	registration *image.Partition // as committed in the metadata log
	leaders      map[int32]*replica
	written      map[position]*record

	committed      map[int64]*record // by offset: all that were below a leader's high watermark
	newest         *record           // of those
	committedEpoch int32             // the highest epoch whose leader has committed one
	// lossEpoch began with the last unclean election that was allowed to lose records. What
	// earlier leaders commit does not count.
	lossEpoch int32
	// skippedBelow is where a mirror has started again. The records below it do not count either.
	skippedBelow int64
	acked        int
	wasAlone     bool // it has had only one replica

	drops []tombstoneDrop // the oldest first
	// oldCopy has got an old copy of its disk after oldCopyStarts starts, and has not been in sync since.
	oldCopy       *node
	oldCopyStarts uint64
}

// tombstoneDrop is a cleaning that has removed the tombstones below an offset.
type tombstoneDrop struct {
	below, atMs    int64
	partitionEpoch int32 // in which all replicas were in sync
}

type position struct {
	epoch  int32
	offset int64
}

func newHistory() history {
	return history{leaders: map[int32]*replica{}, written: map[position]*record{}, committed: map[int64]*record{}}
}

func (t *topic) violated(format string, args ...any) {
	t.w.violated("%s: %s (%s)", t.name, fmt.Sprintf(format, args...), describe(t.registration))
}

func describe(p *image.Partition) string {
	return fmt.Sprintf("partition epoch %d, leader %d of epoch %d, replicas %v +%v -%v, ISR %v, ELR %v, restarted %v, last leader %v, fsynced %v",
		p.PartitionEpoch, p.Leader, p.LeaderEpoch, p.Replicas, p.AddingReplicas, p.RemovingReplicas, p.ISR, p.ELR, p.Restarted, p.LastKnownELR, p.Fsynced)
}

// checkMetadata follows every commit in the metadata log.
func (t *topic) checkMetadata(im *image.Image) {
	before := t.registration
	now, ok := im.Topics.Partition(t.id, 0)
	if ok && now != before {
		t.registration, t.wasAlone = now, t.wasAlone || len(now.Replicas) == 1
		t.w.note("controller: " + t.name + " " + describe(now))
	}
	if before != nil && now.Leader != before.Leader && now.Leader != partition.NoLeader {
		t.w.result.Elections++
		clean := slices.Contains(slices.Concat(before.ISR, before.ELR, before.Restarted), now.Leader)
		if !clean && now.LeaderRecoveryState != 0 && (t.needsOperator(before) || t.mayLose(t.w.node(now.Leader))) {
			t.lossEpoch, t.newest, t.drops = now.LeaderEpoch, nil, nil
			clear(t.committed)
		}
	}
	// An old copy is over when a leader has taken the replica in. Its own election proves nothing.
	if n := t.oldCopy; n != nil && now.InISR(n.id) && len(now.ISR) > 1 {
		if b, _ := im.Cluster.Broker(n.id); startsIn(b.IncarnationID) > t.oldCopyStarts {
			t.oldCopy = nil
		}
	}
	t.checkElectable()
}

// mayLose reports whether an unclean election of n may lose committed records. Unless the
// topic allows any replica, n is the last known leader, so it must have lost them itself. If it
// has reported the loss of fsynced ones, it may be elected only as the only replica.
func (t *topic) mayLose(n *node) bool {
	return t.index == uncleanTopic || n.hasLossToReport(true) || n.lostDisk > 0 && t.wasAlone || n.lostCache > 0 && !t.alwaysStrict()
}

// needsOperator reports whether lost disks have left no replica that the controller trusts.
func (t *topic) needsOperator(p *image.Partition) bool {
	return p != nil && len(p.ISR)+len(p.ELR)+len(p.Restarted)+len(p.LastKnownELR) == 0 &&
		slices.ContainsFunc(t.w.brokers, func(n *node) bool { return n.lostDisk > 0 })
}

func (t *topic) checkAppend(l *diskLog, rec *record) {
	at := position{rec.epoch, rec.offset}
	if other := t.written[at]; other != nil && other != rec {
		t.violated("two records have offset %d and epoch %d", rec.offset, rec.epoch)
	}
	t.written[at] = rec
	last := l.at(l.end() - 1)
	if rec.offset != l.end() || last != nil && rec.previous != nil && last != rec.previous {
		t.violated("the log of n%d differs from its leader's below offset %d", l.node.id, rec.offset)
	}
}

// checkContinued makes sure that a follower does not add records to a log that may still have what
// a dropped tombstone had deleted. A drop after the leader has read the answer takes nothing from it.
func (t *topic) checkContinued(l *diskLog, got *fetched) {
	if got.Compacted && len(l.records) > 0 && l.begunMs < got.drop.atMs && l.end() < got.drop.below {
		t.violated("n%d continues a log that has missed tombstones, at offset %d", l.node.id, l.end())
	}
}

// holds reports whether l has rec, or has deleted it by retention.
func holds(l *diskLog, rec *record) bool {
	return l != nil && (rec.offset < l.start || l.at(rec.offset) == rec)
}

// checkLeader follows every step of a replica that believes it leads.
func (t *topic) checkLeader(r *replica, epoch int32) {
	if other := t.leaders[epoch]; other != nil && other != r {
		t.violated("epoch %d has two leaders, processes on n%d and n%d", epoch, other.id(), r.id())
	}
	t.leaders[epoch] = r
	if epoch < t.lossEpoch {
		return
	}
	if t.newest != nil && epoch >= t.committedEpoch && !holds(r.log, t.newest) {
		t.violated("n%d leads epoch %d without committed offset %d", r.id(), epoch, t.newest.offset)
	}
	for offset := r.core.HighWatermark() - 1; offset >= max(r.log.start, t.skippedBelow) && t.committed[offset] != r.log.at(offset); offset-- {
		if t.committed[offset] != nil {
			t.violated("n%d commits a second record at offset %d", r.id(), offset)
		}
		t.committed[offset], t.committedEpoch = r.log.at(offset), max(t.committedEpoch, epoch)
		if t.newest == nil || offset > t.newest.offset {
			t.newest = r.log.at(offset)
		}
	}
}

// checkElectable makes sure that no clean election could lose a record. That finds a fault
// without the crash that would turn it into a loss.
func (t *topic) checkElectable() {
	if t.newest == nil {
		return
	}
	p := t.registration
	fsynced := t.alwaysStrict() || p.Fsynced
	for _, ids := range [][]int32{p.ISR, p.ELR, p.Restarted} {
		for _, id := range ids {
			n := t.w.node(id)
			switch l := n.logs[t.index]; {
			case n == t.oldCopy: // the controller cannot know; checkLeader sees it if n leads too early
			case !holds(l, t.newest):
				if !n.hasLossToReport(fsynced) {
					t.violated("n%d may be elected but lacks committed offset %d", id, t.newest.offset)
				}
			case fsynced && l.durable <= t.newest.offset:
				t.violated("n%d may be elected but has not fsynced committed offset %d", id, t.newest.offset)
			}
		}
	}
}

// hasLossToReport reports whether n has lost records since its registration. The controller
// cannot know that yet, but learns it before n leads again.
func (n *node) hasLossToReport(fsynced bool) bool {
	b, _ := n.w.quorum.image.Cluster.Broker(n.id)
	registered := startsIn(b.IncarnationID)
	return n.lostDisk >= registered || !fsynced && n.lostCache >= registered
}

func (t *topic) checkAcked(r *replica, a waitingAppend) {
	rec, copies := a.record, 1
	r.note("acknowledges offset %d with acks=%d", rec.offset, int64(a.Acks))
	if a.Acks == -1 {
		t.acked++
		t.w.result.Acked++
		copies = min(t.w.shape.minISR, len(r.registration.Replicas))
		if rec.epoch >= t.lossEpoch && rec.offset >= t.skippedBelow && t.committed[rec.offset] != rec {
			t.violated("n%d acknowledges offset %d, which is not committed", r.id(), rec.offset)
		}
	}
	if have := bits.OnesCount(rec.fsyncedBy); t.alwaysStrict() && have < copies {
		t.violated("n%d acknowledges offset %d, which is fsynced on %d of %d replicas", r.id(), rec.offset, have, copies)
	}
}

// checkConsumed ignores partitions that were allowed to lose records, because replicas that
// have not heard of that still serve them.
func (t *topic) checkConsumed(r *replica, rec *record) {
	if t.lossEpoch == 0 && rec.offset >= t.skippedBelow && t.committed[rec.offset] != rec {
		t.violated("n%d serves offset %d, which is not committed", r.id(), rec.offset)
	}
}

// awaitRecovery waits until each partition has all its replicas in sync and takes records.
func (w *world) awaitRecovery() {
	for _, t := range w.topics {
		acked := t.acked
		w.await(t.name+" to recover", func() bool {
			p := t.registration
			if t.needsOperator(p) {
				t.electUncleanly()
			}
			return t.acked > acked && len(p.ISR) == len(p.Replicas) && !p.Reassigning() &&
				(len(p.Replicas) == 1 || p.Fsynced == t.strictIn(w.quorum.image))
		})
	}
}
