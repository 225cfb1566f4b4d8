package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
)

// A fault hits a node, or the cluster, for durationMs. What operators do counts too.
type fault func(w *world, n *node, durationMs int64)

var faults = []fault{
	crash((*node).kill), crash((*node).cutPower), crash((*node).loseDisk), cutAllPower, stopCleanly, pause,
	isolate, cutOneWay, disturbNetwork, stallDisk, delayMetadata, moveController,
	reassign, electPreferred, changeDurability, changeMinISR, deleteRecords, fillDisk, dropTombstones,
}

// oldCopyFaults go with old copies of disks. They leave out what may leave such a copy as the only
// replica that counts as complete: lost disks and reassignments.
var oldCopyFaults = []fault{
	crash((*node).kill), crash((*node).cutPower), cutAllPower, stopCleanly, pause, isolate, disturbNetwork, stallDisk,
	delayMetadata, moveController, electPreferred, deleteRecords, dropTombstones,
}

// injectFaults uses only some kinds of faults in each run. With all of them at once, the
// cluster would be down most of the time, and rare sequences would never be reached.
func (w *world) injectFaults(from []fault, always ...fault) {
	kinds := slices.Clone(always)
	for range w.between(2, 8) {
		kinds = append(kinds, pick(w, from...))
	}
	calmMs := pick[int64](w, 1000, 4000, 10_000)
	for endMs := w.nowMs + faultsMs; w.nowMs < endMs && w.violation == nil; {
		w.result.Faults++
		pick(w, kinds...)(w, pick(w, w.nodes...), w.drawDurationMs())
		w.runFor(w.between(0, pick(w, 50, calmMs, calmMs)))
	}
}

const longestFaultMs = 15_000

func (w *world) drawDurationMs() int64 {
	return w.between(0, pick[int64](w, 100, 3000, longestFaultMs))
}

// heal waits until the faults have ended and the cluster has recovered.
func (w *world) heal() {
	w.runFor(longestFaultMs)
	w.awaitRecovery()
}

func crash(how func(*node)) fault {
	return func(w *world, n *node, durationMs int64) {
		how(n)
		w.after(durationMs, n.start)
	}
}

func cutAllPower(w *world, _ *node, _ int64) {
	for _, n := range w.nodes {
		n.cutPower()
		w.after(w.drawDurationMs(), n.start)
	}
}

// stopCleanly begins a controlled shutdown, which gives up waiting after durationMs.
func stopCleanly(w *world, n *node, durationMs int64) {
	if p := n.process; p != nil && p.broker != nil {
		w.note("n%d is asked to stop", int64(n.id))
		p.broker.stopping = true
		p.after(durationMs, p.broker.stop)
	}
}

func pause(w *world, n *node, durationMs int64) {
	if n.process != nil {
		w.note("n%d pauses for %d ms", int64(n.id), durationMs)
		n.process.pausedUntilMs = w.nowMs + durationMs
	}
}

func isolate(w *world, n *node, durationMs int64) {
	w.note("n%d is isolated for %d ms", int64(n.id), durationMs)
	for _, other := range w.nodes {
		w.net.cutUntilMs[n.id][other.id] = w.nowMs + durationMs
		w.net.cutUntilMs[other.id][n.id] = w.nowMs + durationMs
	}
}

func cutOneWay(w *world, n *node, durationMs int64) {
	to := pick(w, w.nodes...)
	w.note("n%d cannot reach n%d for %d ms", int64(n.id), int64(to.id), durationMs)
	w.net.cutUntilMs[n.id][to.id] = w.nowMs + durationMs
}

func disturbNetwork(w *world, _ *node, durationMs int64) {
	w.note("the network delays and loses messages for %d ms", durationMs)
	w.net.flakyUntilMs = w.nowMs + durationMs
}

func stallDisk(w *world, n *node, durationMs int64) {
	w.note("n%d cannot fsync for %d ms", int64(n.id), durationMs)
	n.slowDiskUntilMs = w.nowMs + durationMs
}

func fillDisk(w *world, n *node, durationMs int64) {
	w.note("n%d cannot append for %d ms", int64(n.id), durationMs)
	n.fullDiskUntilMs = w.nowMs + durationMs
}

// restoreOldCopy takes the strict partition of a node back in time, without a trace on its disk. Half
// of the time, all nodes lose power at that moment. One such replica at a time must do no harm.
func restoreOldCopy(w *world, n *node, durationMs int64) {
	t, l := w.topics[strictTopic], n.logs[strictTopic]
	if l == nil || t.oldCopy != nil || !t.registration.Fsynced {
		return
	}
	n.cutPower()
	w.note("n%d gets an old copy of its disk", int64(n.id))
	l.truncate(w.between(max(l.start, l.end()-pick[int64](w, 2, 50, 1000)), l.end()))
	t.oldCopy, t.oldCopyStarts, n.cleanEpoch = n, n.starts, -1
	w.result.OldCopies++
	if w.after(durationMs, n.start); w.chance(2) {
		cutAllPower(w, n, durationMs)
	}
}

// dropTombstones stands for cleanings of the strict partition that remove its tombstones. They do
// that only while all replicas are in sync.
func dropTombstones(w *world, _ *node, _ int64) {
	if t := w.topics[strictTopic]; t.newest != nil && len(t.registration.ISR) == len(t.registration.Replicas) {
		w.note("tombstones up to offset %d are dropped", t.newest.offset)
		t.drops = append(t.drops, tombstoneDrop{below: t.newest.offset + 1, atMs: w.nowMs, partitionEpoch: t.registration.PartitionEpoch})
	}
}

func delayMetadata(w *world, n *node, durationMs int64) {
	w.note("n%d gets its metadata late for %d ms", int64(n.id), durationMs)
	n.slowMetadataUntilMs = w.nowMs + durationMs
}

func moveController(w *world, _ *node, _ int64) { w.quorum.elect(pick(w, w.voters...).process) }

// reassign moves a partition to up to three brokers, or cancels its move.
func reassign(w *world, _ *node, _ int64) {
	var target []int32
	for _, i := range w.rng.Perm(len(w.brokers))[:pick(w, 0, 1, 2, 3, 3, 3)] {
		target = append(target, w.brokers[i].id)
	}
	pick(w, w.topics...).moveTo(target...)
}

func electPreferred(w *world, _ *node, _ int64) {
	administer(w, func(c *controller.Core) controller.Result[*kmsg.ElectLeadersResponse] {
		return c.ElectLeaders(kmsg.NewPtrElectLeadersRequest())
	})
}

func changeDurability(w *world, _ *node, _ int64) {
	w.configure("durability", pick(w, "strict", "replicated"))
}

func changeMinISR(w *world, _ *node, _ int64) {
	w.configure("min.insync.replicas", pick(w, "1", "2", "3"))
}

func (w *world) configure(name, value string) {
	w.note("an operator sets " + name + "=" + value)
	w.topics[changingTopic].configure(name, value)
}

// deleteRecords lets retention run on one node. The state of queues has none.
func deleteRecords(w *world, n *node, _ int64) {
	for _, t := range w.topics[:queueStateTopic] {
		t.applyRetention(n)
	}
}

func (t *topic) applyRetention(n *node) {
	t.eachReplica(func(r *replica) {
		if r.id() == n.id {
			r.deleteBelow(r.log.end() - t.w.between(0, 30))
		}
	})
}
