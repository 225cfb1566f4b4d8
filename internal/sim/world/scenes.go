package world

import (
	"context"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// scenes are faults of several steps, which chance would hardly ever put in the right order. They are not drawn among
// the other kinds, so a new kind does not make them rarer. Each begins when its target finds a partition that suits it.
var scenes = []faultKind{
	{name: "diverge-and-return", percent: 40, isScene: true, delays: true, target: mostReplaceable, work: divergeAndReturn},
	{name: "reassign-and-elect", percent: 40, isScene: true, delays: true, announcesItself: true, target: ifCompactedUnevenly, work: electDuringCopy},
}

// timesOfScene is how often a run may play a scene. The rest of its time is for the other faults.
const timesOfScene = 2

// mayBeginScene plays one scene at a time. It may be one fault more than the limit, and no aimed fault spoils it.
func (w *world) mayBeginScene() {
	if len(w.faults.scenes) == 0 || w.faults.isInScene || w.faults.running > w.faults.limit || w.isSlipping || w.allServe() != nil {
		return
	}
	i := w.Random.IntN(len(w.faults.scenes))
	f := fault{kind: w.faults.scenes[i], node: w.nodes[0], partition: w.partitions[0], cause: "chance"}
	if f.kind.target(w, f) == nil {
		return
	}
	w.faults.scenes = slices.Delete(w.faults.scenes, i, i+1)
	w.faults.isInScene = true
	w.strike(f, 0)
}

// maxDiverging is how many logs diverge in one scene.
const maxDiverging = 4

// replaceableOn returns some partitions that a node leads, and that would commit without it.
func (w *world) replaceableOn(n *node) (led []*partition) {
	for _, i := range w.Random.Perm(len(w.partitions)) {
		p := w.partitions[i]
		takesAnyRecord := slices.Contains(w.topics, p.topic) && !p.topic.isCompacted // see produceWithoutIdempotence
		if takesAnyRecord && p.state != nil && p.state.Leader == n.id && len(p.state.ISR) > w.minISROf(p.topic) {
			led = append(led, p)
		}
	}
	return led[:min(len(led), maxDiverging)]
}

func mostReplaceable(w *world, _ fault) (leader *node) {
	most := 0
	for _, id := range w.someNodes(len(w.nodes)) {
		if count := len(w.replaceableOn(w.node(id))); count > most {
			leader, most = w.node(id), count
		}
	}
	return leader
}

// divergeAndReturn kills a leader with records that nobody else has. Its successors write as many, and may delete them.
// So when it returns, its logs look as long as theirs, and their segments may have the same names. It often has no room to
// rename those that it drops.
func divergeAndReturn(w *world, f fault) {
	n := f.node
	led := w.replaceableOn(n)
	goDown := n.kill
	heal := w.cutOffAtAbort(n, led)
	if heal == nil {
		heal = w.cutOffFromBrokers(n)
	} else if w.Chance(75) {
		goDown = n.stop // which writes a snapshot of the producers, in which the transaction has ended
	}
	led = slices.DeleteFunc(led, func(p *partition) bool { return p.state.Leader != n.id })
	for _, p := range led {
		p.isQuiet = true
	}
	ends := make([]int64, len(led))
	deletes := make([]bool, len(led))
	inParallel(led, func(i int, p *partition) {
		count := pick(w, 21, 45)
		if deletes[i] = p.topic.isPurged && w.Chance(75); deletes[i] {
			count = 1 + w.Random.IntN(4)
		}
		w.writeUnpromised(p, n, count)
		ends[i] = p.replicas[n.id].end
	})
	goDown(w.UpTo(300 * time.Millisecond))
	inParallel(led, func(i int, p *partition) {
		if w.refill(p, n, ends[i]) && deletes[i] {
			go w.purge([]*partition{p}, func(*partition) int64 { return ends[i] }) // whose answer may wait for the node
			waitUpTo(time.Second, func() bool { return p.highestStart >= ends[i] })
		}
	})
	waitUpTo(2*time.Second, func() bool { return w.allServe() == nil })
	if w.Chance(75) {
		w.tell("node %d has no room to rename a segment", n.id)
		defer runShort(n, machine.Shortage{Err: syscall.ENOSPC, Percent: 100, Only: renamesSegment})()
	}
	heal()
	waitUpTo(3*time.Second, func() bool {
		return !slices.ContainsFunc(led, func(p *partition) bool { return !p.state.InISR(n.id) })
	})
	for _, p := range led {
		p.isQuiet = false
	}
	w.clientHost.Start(func() {
		time.Sleep(time.Duration(w.deleteDelayMs())*time.Millisecond + 100*time.Millisecond)
		if !w.isOver {
			w.checkRecovery(n, 100)
		}
	})
}

// deleteDelayMs is how long the files of a segment stay after it has left its log.
func (w *world) deleteDelayMs() int { return choose(w, "delete-delay-ms", 300, 5000) }

func renamesSegment(op errfs.Op) bool {
	return op.Kind == errfs.Rename && strings.HasSuffix(op.Path, segment.LogSuffix) && !strings.HasPrefix(op.Path, metadataDisk)
}

func inParallel(partitions []*partition, step func(i int, p *partition)) {
	var steps sync.WaitGroup
	for i, p := range partitions {
		steps.Go(func() { step(i, p) })
	}
	steps.Wait()
}

// cutOffFromBrokers stops all fetches between a node and the other brokers. Clients and controllers still reach it.
func (w *world) cutOffFromBrokers(n *node) (heal func()) {
	w.faults.isolatedAt = machine.Now()
	var heals []func()
	for _, other := range w.nodes {
		if other != n {
			heals = append(heals, n.host.CutPort(other.host, clientPort))
		}
	}
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

// cutOffAtAbort waits a while for an abort marker, and cuts the leader off before a follower has that. It returns nil if
// none has come.
func (w *world) cutOffAtAbort(n *node, led []*partition) (heal func()) {
	if len(w.transactions) == 0 {
		return nil
	}
	for _, p := range led {
		p.onEvent = func(e event, at *node) {
			if heal == nil && at == n && e == notesAbort {
				w.tell("node %d is cut off with an abort marker in %v", n.id, p)
				w.count("leaders cut off at an abort")
				heal = w.cutOffFromBrokers(n)
			}
		}
	}
	waitUpTo(2*time.Second, func() bool { return heal != nil })
	for _, p := range led {
		p.onEvent = nil
	}
	return heal
}

// refill writes to the successor of a leader, and reports whether that has committed the offsets below end.
func (w *world) refill(p *partition, old *node, end int64) bool {
	if !waitUpTo(3*time.Second, func() bool { return p.hasJudgedLeader() && p.state.Leader != old.id }) {
		return false
	}
	leader := w.node(p.state.Leader)
	w.writeUnpromised(p, leader, int(min(end-p.replicas[leader.id].end, 60)))
	return waitUpTo(time.Second, func() bool { return p.committed >= end })
}

// batchRecords is the size of the batches of writeUnpromised.
const batchRecords = 3

// writeUnpromised writes small batches with acks=0, for which no leader waits. The model owes none of their records.
func (w *world) writeUnpromised(p *partition, leader *node, count int) {
	end := p.replicas[leader.id].end + int64(count)
	producer := w.clientHost.Start(func() {
		client := w.client(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck()))
		for i := range count {
			wr := w.newWrite(p, nil)
			wr.mayRepeat = true
			client.Produce(context.Background(), wr.record(), nil)
			if i%batchRecords == batchRecords-1 {
				_ = client.Flush(context.Background()) // it fails only with its context
			}
		}
	})
	waitUpTo(1500*time.Millisecond, func() bool { return p.replicas[leader.id].end >= end })
	producer.Kill()
}

// busyPartition draws a partition, and prefers one that no scene keeps quiet.
func (w *world) busyPartition() (p *partition) {
	for range 5 {
		if p = pick(w, pick(w, w.topics...).partitions...); !p.isQuiet {
			break
		}
	}
	return p
}

// unevenPair has two replicas in sync, of which the second has compacted more.
type unevenPair struct {
	partition       *partition
	larger, smaller int32
}

// mostUneven returns false unless one replica is twice as large as another.
func (w *world) mostUneven() (pair unevenPair, exists bool) {
	highestRatio := 2.0
	for _, p := range w.partitions {
		if !p.topic.isCompacted || p.topic.isInternal || p.state == nil || p.isMoving() {
			continue
		}
		for _, larger := range p.state.ISR {
			for _, smaller := range p.state.ISR {
				a, b := p.replicas[larger].Log, p.replicas[smaller].Log
				if a == nil || b == nil {
					continue
				}
				if ratio := float64(a.SizeBytes()) / float64(b.SizeBytes()+1); ratio > highestRatio {
					pair, highestRatio = unevenPair{p, larger, smaller}, ratio
				}
			}
		}
	}
	return pair, pair.partition != nil
}

func ifCompactedUnevenly(w *world, f fault) *node {
	_, exists := w.mostUneven()
	return f.nodeIf(exists)
}

// electDuringCopy lets a new replica copy the first records from a leader that has compacted little, and the rest from
// one that has compacted much.
func electDuringCopy(w *world, f fault) {
	pair, exists := w.mostUneven()
	if !exists {
		return
	}
	p := pair.partition
	others := slices.DeleteFunc(w.someNodes(len(w.nodes)), func(id int32) bool { return id == pair.larger || id == pair.smaller })
	n := w.node(others[0])
	f.node, f.partition = n, p
	w.announce(f)
	w.move(p, []int32{pair.larger, pair.smaller})
	waitUpTo(time.Second, func() bool { return len(p.state.Replicas) == 2 && p.replicas[n.id].Log == nil })
	if p.state.Leader != pair.larger {
		w.electAndWait(p, pair.larger)
	}
	var heal func()
	stopAt := w.Random.Int64N(min(p.committed/3, 40) + 1)
	p.onEvent = func(e event, at *node) {
		if heal == nil && at == n && (e == copyBegins || e == catchesUp) && p.replicas[n.id].end >= stopAt {
			w.tell("node %d is cut off, and has copied %v below %d", n.id, p, p.replicas[n.id].end)
			heal = w.cutOffFromBrokers(n)
		}
	}
	w.move(p, []int32{pair.larger, pair.smaller, n.id})
	waitUpTo(3*time.Second, func() bool { return heal != nil })
	p.onEvent = nil
	if heal != nil {
		w.electAndWait(p, pair.smaller)
		heal()
	}
}
