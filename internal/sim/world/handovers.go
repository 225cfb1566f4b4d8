package world

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	core "github.com/tidemark-io/tidemark/internal/node/replica/partition"
)

// A handover is a change of the leader that a probe asks for, right after it has built up a state which the next leader
// must load. On a single node it is a restart. The faults of a run do the same, but hardly ever at that moment.
const (
	handoverFault = "handovers"
	// A run has at most mostElections of them, or mostRestarts, which cost more.
	mostElections = 16
	mostRestarts  = 4
)

// markerStep comes after a leader has got a transaction marker, and before it puts that into its log.
const markerStep = "replica/transactions.go:WriteMarker:appendMarker"

// handOver replaces the leader of a topic's only partition, if the run allows that now.
func (w *world) handOver(topic string) {
	<-w.beginHandover(topic, &faultKind{name: handoverFault, work: replaceLeader})
}

// handOverAtMarker replaces the leader of topic while the next marker stands at the leader of marked.
func (w *world) handOverAtMarker(topic string, marked *partition) (ended <-chan struct{}) {
	var held *heldStep
	kind := &faultKind{name: handoverFault, delays: true}
	kind.begin = func(w *world, _ fault) (release func()) {
		held, release = w.holdStep(leaderOfPartition(w, fault{partition: marked}), markerStep)
		return release
	}
	kind.work = func(w *world, f fault) {
		if held.awaitGoroutine() {
			w.count("handovers at a marker")
			replaceLeader(w, f)
		}
	}
	return w.beginHandover(topic, kind)
}

// resetStep comes after a group's coordinator has stored the intent of a reset, and before the queue gets its position.
const resetStep = "coordinator/groupservice/queues.go:ResetQueues:Initialize"

// handOverAndBackAtReset lets another coordinator find the intent of the next reset of a share group.
func (w *world) handOverAndBackAtReset() {
	if len(w.nodes) == 1 {
		return
	}
	var held *heldStep
	kind := &faultKind{name: handoverFault, delays: true}
	kind.begin = func(w *world, f fault) (release func()) {
		held, release = w.holdStep(f.node, resetStep)
		return release
	}
	kind.work = func(w *world, f fault) {
		if !held.awaitGoroutine() {
			return
		}
		replaceLeader(w, f)
		time.Sleep(150 * time.Millisecond) // all this must end before the client gives up
		if f.partition.state == nil || !f.partition.state.HasReplica(f.node.id) {
			return
		}
		w.noteReassignment(f.partition)
		w.try(func(ctx context.Context) error {
			return w.elect(ctx, f.partition, f.node.id, kadm.ElectPreferredReplica)
		})
		time.Sleep(150 * time.Millisecond)
	}
	w.beginHandover(offsetsLog, kind)
}

func (w *world) beginHandover(topic string, kind *faultKind) <-chan struct{} {
	ended := make(chan struct{})
	p := w.onlyPartitionOf(topic)
	if !w.mayHandOver(p) {
		close(ended)
		return ended
	}
	work := kind.work
	kind.work = func(w *world, f fault) {
		defer close(ended)
		work(w, f)
	}
	w.strike(fault{kind: kind, node: w.node(p.state.Leader), partition: p, cause: "a probe"}, 0)
	return ended
}

func (w *world) mayHandOver(p *partition) bool {
	if w.isCalm || w.isSlipping || w.faults.areGentle || w.faults.running > w.faults.limit {
		return false
	}
	if p == nil || p.state == nil || p.state.Leader < 0 || p.isMoving() || !w.has(handoverFault, everyRun) {
		return false
	}
	made := w.result.Counts["fault: "+handoverFault]
	if len(w.nodes) == 1 {
		return made < mostRestarts && w.nodes[0].isServing
	}
	return made < mostElections && len(p.state.ISR) > 1
}

// replaceLeader returns as soon as the old leader knows, because the other nodes should not know yet.
func replaceLeader(w *world, f fault) {
	if len(w.nodes) == 1 {
		f.node.kill(0)
		waitUpTo(3*time.Second, func() bool { return f.node.isServing })
		return
	}
	p := f.partition
	if p.state == nil {
		return
	}
	others := slices.DeleteFunc(slices.Clone(p.state.ISR), func(id int32) bool { return id == f.node.id })
	if len(others) == 0 {
		return
	}
	w.noteReassignment(p)
	w.try(func(ctx context.Context) error {
		return w.elect(ctx, p, pick(w, others...), kadm.ElectPreferredReplica)
	})
	waitUpTo(500*time.Millisecond, func() bool {
		w.lookAt(p)
		old := &p.replicas[f.node.id]
		return old.Log == nil || old.View.Role != core.RoleLeader
	})
}
