package world

import (
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/sim/machine"
)

// faults is the state of the faults of a run.
type faults struct {
	kinds []*faultKind
	aims  map[event]*aim
	// scenes are those that the run may still play, and isInScene is set during one.
	scenes    []*faultKind
	isInScene bool
	// survivingPercents are how much of the unsynced writes a power cut may leave.
	survivingPercents []int
	// limit is how many faults may be running when one is drawn. An aimed fault may be one more.
	running, limit int
	// delaying counts the running faults that delay requests, and delayedAt is when one of them has ended last.
	delaying  int
	delayedAt time.Duration
	// areGentle is set in the theme gentle.
	areGentle bool
	// isolatedAt is when a node was last cut off from the others.
	isolatedAt time.Duration
	acksOne    acksOneRisk
	// hasWrongNode is set while a node runs with a wrong clock or default.
	hasWrongNode bool
	// slow has the processes whose steps are delayed now.
	slow []*slowProcess
	// flipped has the batches that the run has damaged.
	flipped []*flippedBatch
}

// faultKind is a fault of a machine, or a step of the operator.
type faultKind struct {
	name    string
	percent int // of the runs that have it
	// suits, unless it is nil, reports whether the run has a rare feature that the fault needs. Half of those runs have it.
	suits    func(*world) bool
	isGentle bool
	hitsDisk bool
	// crashes is set if the fault nearly always ends a process without warning.
	crashes bool
	// delays is set if the fault may let a broker handle the request of another one late.
	delays bool
	// isOperators is set for the steps and slips of the operator. They get only brokers.
	isOperators bool
	// isScene is set for the rows of scenes.
	isScene bool
	// announcesItself is set if the fault may not come about once it has begun. It calls announce if it does.
	announcesItself bool
	// atLeast is added to the time for which the fault lasts.
	atLeast time.Duration
	// target, unless it is nil, returns the node that the fault hits, or nil if the fault would do nothing now.
	target func(w *world, f fault) *node
	// begin makes the fault without waiting, so that it can hit the very operation at which it is aimed. It returns what
	// ends the fault after its time, or nil.
	begin func(w *world, f fault) (end func())
	// work takes the place of begin in a step that takes time.
	work func(w *world, f fault)
}

type fault struct {
	kind  *faultKind
	node  *node
	lasts time.Duration
	// partition is that of the event at which the fault is aimed, or any.
	partition *partition
	cause     string
}

var machineFaults = []faultKind{
	{name: "kill", percent: 40, crashes: true, target: ifUp, begin: func(_ *world, f fault) func() { f.node.kill(f.lasts); return nil }},
	{name: "power-cut", percent: 35, crashes: true, hitsDisk: true, target: ifUnattended, begin: cutPower},
	{name: "power-cut-of-all", percent: 20, crashes: true, begin: cutAllPower},
	{name: "outage-of-replicas", percent: 25, crashes: true, begin: func(w *world, f fault) func() { w.takeDownReplicas(f.partition, nil); return nil }},
	{name: "stop", percent: 15, isGentle: true, target: ifUp, begin: func(_ *world, f fault) func() { f.node.stop(f.lasts); return nil }},
	{name: "pause", percent: 30, delays: true, isGentle: true, target: ifUp, begin: func(_ *world, f fault) func() { return f.node.process.Pause() }},
	{name: "isolate", percent: 25, delays: true, isGentle: true, target: ifNotAlone, begin: isolate},
	{name: "isolate-and-kill", percent: 45, delays: true, crashes: true, target: leaderOfPartition, begin: isolateAndKill},
	{name: "old-leader", percent: 20, atLeast: outlastsSession, target: leaderOrCoordinator, begin: keepOldLeader},
	{name: "old-broker", percent: 10, target: ifUnsecured, work: speakAsOldBroker},
	{name: "old-controller", percent: 35, atLeast: outlastsElection, target: leaderOfQuorum, begin: keepOldController},
	{name: "flapping-leaders", percent: 45, delays: true, target: ifNotAlone, work: flapLeaders},
	{name: "slow-steps", percent: 30, delays: true, atLeast: time.Second, target: ifUp, begin: delaySteps},
	{name: racesFault, percent: 60, delays: true, announcesItself: true, target: ifNotAlone, work: runRace},
	{name: "stall-connections", percent: 30, delays: true, target: ifUp, begin: stallConnections},
	{name: "cut-one-way", percent: 15, delays: true, begin: cutOneWay},
	{name: "reset-connections", percent: 10, target: ifUp, begin: func(_ *world, f fault) func() { f.node.host.ResetConnections(); return nil }},
	{name: "clock-jump", percent: 10, begin: jumpClock},
	{name: "wrong-clock", percent: 12, announcesItself: true, work: runWithWrongClock},
	{name: "wrong-default", percent: 12, announcesItself: true, work: runWithWrongDefault},
	{name: "wrong-address", percent: 20, begin: misleadOtherNodes},
	{name: "full-disk", percent: 55, hitsDisk: true, begin: fillDisk},
	{name: "no-descriptors", percent: 25, hitsDisk: true, begin: useUpDescriptors},
	{name: "slow-disk", percent: 15, delays: true, begin: slowDisk},
	{name: "lastingly-slow-disk", percent: 10, delays: true, atLeast: 12 * time.Second, begin: slowDisk},
	{name: "weak-disk", percent: 10, delays: true, atLeast: 12 * time.Second, begin: weakenDisk},
	{name: "hung-disk", percent: 5, delays: true, atLeast: time.Second, begin: hangDisk},
	{name: "frozen-disk", percent: 10, delays: true, atLeast: 2 * time.Second, begin: freezeDisk},
	{name: "unreachable", percent: 10, delays: true, target: leaderOfPartition, work: blockReplication},
	{name: "failed-step", percent: 15, hitsDisk: true, announcesItself: true, begin: failNext(errfs.WriteRange)},
	{name: "failed-fsync", percent: 20, hitsDisk: true, announcesItself: true, begin: failNext(errfs.Sync)},
	{name: "failed-read", percent: 10, hitsDisk: true, announcesItself: true, begin: failNext(errfs.Read)},
	{name: "failed-directory-fsync", percent: 10, hitsDisk: true, announcesItself: true, begin: failNext(errfs.SyncDir)},
	{name: "bucket-trouble", suits: (*world).usesBucket, target: ifBucketIsUsed, begin: troubleBucket},
	{name: "replace-uploader", suits: (*world).hasBucketPath, announcesItself: true, work: replaceUploader},
}

// chooseKinds gives each run that is not gentle at least one kind of crash.
func (w *world) chooseKinds() {
	kinds := slices.Concat(machineFaults, bucketFaults, scenes)
	for _, kind := range operatorSteps {
		kind.isOperators = true
		kinds = append(kinds, kind)
	}
	for _, kind := range slices.Concat(slips, flips) {
		kind.isOperators = true
		kind.announcesItself = true
		kinds = append(kinds, kind)
	}
	kinds = slices.DeleteFunc(kinds, func(k faultKind) bool { return w.faults.areGentle && !k.isGentle || !w.drawsKind(k) })
	kinds = withoutLossOfSoundCopies(kinds)
	if !w.faults.areGentle && !slices.ContainsFunc(kinds, func(k faultKind) bool { return k.crashes }) {
		crashes := slices.DeleteFunc(slices.Clone(machineFaults), func(k faultKind) bool { return !k.crashes })
		kinds = append(kinds, crashes[w.draw("only-crash", len(crashes))])
	}
	for _, kind := range kinds {
		switch {
		case !w.include(kind.name):
		case kind.isScene:
			w.faults.scenes = append(w.faults.scenes, slices.Repeat([]*faultKind{&kind}, timesOfScene)...)
		default:
			w.faults.kinds = append(w.faults.kinds, &kind)
		}
	}
}

func (w *world) drawsKind(k faultKind) bool {
	return w.draws(k.name, k.percent) || k.suits != nil && k.suits(w) && w.draw(k.name, 100) < 50
}

func (w *world) chooseFaults() {
	f := &w.faults
	f.areGentle = w.theme == gentle
	w.chooseKinds()
	f.aims = map[event]*aim{}
	for _, e := range events {
		drawsFaults := !f.areGentle && len(f.kinds) > 0 && w.has("aim:"+string(e.event), e.percent)
		f.aims[e.event] = &aim{drawsFaults: drawsFaults, changesFiles: e.changesFiles}
	}
	f.limit = choose(w, "faults-at-once", 1, 2, 2, 3)
	f.survivingPercents = []int{0, choose(w, "surviving-percent", 0, 50, 100)}
}

// makeFaults returns when the faults have ended.
func (w *world) makeFaults(length time.Duration) {
	w.isCalm = false
	pause := choose(w, "pause-between-faults", time.Second, 2*time.Second, 4*time.Second)
	for until := machine.Now() + length; machine.Now() < until; {
		w.mayBeginScene()
		time.Sleep(w.UpTo(pause))
		mayStrike := w.faults.running < w.faults.limit
		if w.faults.areGentle {
			mayStrike = w.faults.running == 0 && w.whole() == nil
		}
		if mayStrike && len(w.faults.kinds) > 0 {
			w.strike(w.drawFault(pick(w, w.machines...), nil), 0)
		}
	}
	w.isCalm = true
	w.awaitEndOfFaults()
}

func (w *world) awaitEndOfFaults() {
	for w.faults.running > 0 {
		time.Sleep(100 * time.Millisecond)
	}
	w.tell("the faults have ended")
}

func (w *world) drawFault(n *node, p *partition) fault {
	kind := pick(w, w.faults.kinds...)
	if kind.isOperators && !n.isBroker {
		n = pick(w, w.nodes...)
	}
	if p == nil || p.topic.isInternal {
		p = w.partitionOn(n)
	}
	return fault{kind: kind, node: n, partition: p, lasts: w.drawLength(), cause: "chance"}
}

// partitionOn draws a partition, and prefers one of which the node has a replica.
func (w *world) partitionOn(n *node) (p *partition) {
	for range 3 {
		p = pick(w, pick(w, w.topics...).partitions...)
		if p.state != nil && p.state.HasReplica(n.id) {
			break
		}
	}
	return p
}

// drawLength often gives a fault that is shorter than every timeout, and sometimes one that is longer.
func (w *world) drawLength() time.Duration {
	if w.faults.areGentle {
		return pick(w, 0, 4*time.Second) + w.UpTo(4*time.Second)
	}
	return w.UpTo(pick(w, 50*time.Millisecond, 500*time.Millisecond, 2*time.Second, 6*time.Second))
}

// strike makes a fault after a delay, or in this very instant.
func (w *world) strike(f fault, delay time.Duration) {
	w.noteRisk(f)
	w.faults.running++
	if f.kind.delays {
		w.faults.delaying++
	}
	f.lasts += f.kind.atLeast
	var end func()
	if delay == 0 {
		end = w.beginFault(&f)
	}
	w.clientHost.Start(func() {
		if delay > 0 {
			time.Sleep(delay)
			end = w.beginFault(&f)
		}
		switch {
		case f.node == nil:
		case f.kind.work != nil:
			f.kind.work(w, f)
		default:
			time.Sleep(f.lasts)
		}
		if end != nil {
			w.happen(faultEnds, f.node, f.partition)
			end()
		}
		if f.kind.delays {
			w.faults.delaying--
			w.faults.delayedAt = machine.Now()
		}
		w.faults.isInScene = w.faults.isInScene && !f.kind.isScene
		w.faults.running--
	})
}

// beginFault gives a fault its target, and returns what ends it, or nil.
func (w *world) beginFault(f *fault) (end func()) {
	if f.kind.target != nil {
		f.node = f.kind.target(w, *f)
	}
	switch {
	case f.node == nil:
		return nil
	case f.kind.announcesItself:
	case f.kind.isOperators: // the story shows what comes of it
		w.count("step: " + f.kind.name)
		w.tell("the operator tries %s: node %d, %v, by %s", f.kind.name, f.node.id, f.partition, f.cause)
	default:
		w.announce(*f)
	}
	if f.kind.begin == nil {
		return nil
	}
	return f.kind.begin(w, *f)
}

// announce tells and counts a fault that happens now.
func (w *world) announce(f fault) {
	w.count("fault: " + f.kind.name)
	w.tell("FAULT %s: node %d, %v, for %v, by %s", f.kind.name, f.node.id, f.partition, f.lasts, f.cause)
}

func ifUp(_ *world, f fault) *node { return f.nodeIf(f.node.isUp()) }

func ifUnattended(_ *world, f fault) *node { return f.nodeIf(f.node.whileDown == nil) }

func ifNotAlone(w *world, f fault) *node { return f.nodeIf(len(w.machines) > 1) }

func ifBucketIsUsed(w *world, f fault) *node {
	return f.nodeIf(w.anyTieredTopic() != nil || w.hasBackups() || w.hasBucketPath())
}

func (f fault) nodeIf(isPossible bool) *node {
	if !isPossible {
		return nil
	}
	return f.node
}

// leaderOfPartition returns any broker while there is no leader.
func leaderOfPartition(w *world, f fault) *node {
	if s := f.partition.state; s != nil && s.Leader > 0 {
		return w.node(s.Leader)
	}
	return pick(w, w.nodes...)
}

func cutPower(_ *world, f fault) func() {
	f.node.cutPower(f.lasts)
	return nil
}

func cutAllPower(w *world, f fault) func() {
	for _, n := range w.machines {
		n.cutPower(w.UpTo(f.lasts))
	}
	return nil
}

// takeDownReplicas ends all replicas of a partition at once, except on the spared node. Each goes in its own way, and
// for its own time.
func (w *world) takeDownReplicas(p *partition, spared *node) {
	if p.state == nil {
		return
	}
	for _, id := range p.state.Replicas {
		if n := w.node(id); n != spared {
			pick(w, n.kill, n.cutPower, n.cutPower)(w.UpTo(4 * time.Second))
		}
	}
}

// isolate cuts a node off from the other nodes. Clients still reach it. Some links come back later than others, as after
// the backoff of TCP.
func isolate(w *world, f fault) func() {
	w.faults.isolatedAt = machine.Now()
	var heals []func()
	for _, other := range w.machines {
		if other != f.node {
			there := f.node.host.Cut(other.host)
			back := other.host.Cut(f.node.host)
			heals = append(heals, func() {
				time.Sleep(w.UpTo(pick(w, 0, 3*time.Second)))
				there()
				back()
			})
		}
	}
	return func() {
		var healing sync.WaitGroup
		for _, heal := range heals {
			healing.Go(heal)
		}
		healing.Wait()
	}
}

// isolateAndKill is a watchdog that ends a node which has lost the others. It hits the leader of the partition, whose
// last records then reach nobody.
func isolateAndKill(w *world, f fault) func() {
	heal := pick(w, isolate, stallConnections)(w, f)
	return func() {
		pick(w, f.node.kill, f.node.kill, f.node.stop)(w.UpTo(pick(w, 3*time.Second, 8*time.Second)))
		heal()
	}
}

func stallConnections(_ *world, f fault) func() { return f.node.host.StallConnections() }

func cutOneWay(w *world, f fault) func() {
	other := pick(w, w.machines...).host
	if other == f.node.host {
		other = w.clientHost
	}
	if w.Chance(50) {
		return other.Cut(f.node.host)
	}
	return f.node.host.Cut(other)
}

func jumpClock(w *world, f fault) func() {
	// For a node that starts further behind, the correction is a jump, which only its peers or an operator can confirm.
	f.node.host.SetClock(w.UpTo(14*time.Minute) - 4*time.Minute)
	return func() { f.node.host.SetClock(0) }
}

// fillDisk fills all disks of a node, or only those for partitions. In some runs, only one kind of operation needs space.
func fillDisk(w *world, f fault) func() {
	shortage := machine.Shortage{Err: syscall.ENOSPC, Percent: pick(w, 30, 70, 100, 100)}
	if w.Chance(75) {
		fails := map[string]func(errfs.Op) bool{
			"all":     func(errfs.Op) bool { return true },
			"names":   errfs.Kinds(errfs.Create, errfs.OpenReadWrite, errfs.MkdirAll, errfs.Rename),
			"renames": errfs.Kinds(errfs.Rename),
			"writes":  errfs.Kinds(errfs.Write),
		}[choose(w, "needs-space", "all", "names", "renames", "writes")]
		shortage.Only = func(op errfs.Op) bool { return fails(op) && isOnDataDisk(op) }
	}
	return runShort(f.node, shortage)
}

func useUpDescriptors(w *world, f fault) func() {
	return runShort(f.node, machine.Shortage{Err: syscall.EMFILE, Percent: pick(w, 30, 100)})
}

func runShort(n *node, s machine.Shortage) func() {
	n.host.Disk.Shortage = s
	return func() { n.host.Disk.Shortage = machine.Shortage{} }
}

// failureComesWithin is how much longer than its time a fault waits for an operation that it can fail.
const failureComesWithin = 2 * time.Second

// failNext lets one operation fail. That takes a data directory offline until the next start, so the operator restarts
// the node.
func failNext(kind errfs.Kind) func(*world, fault) func() {
	return func(w *world, f fault) func() {
		disk := f.node.host.Disk
		hasFailed := false
		disk.FailsNext = func(op errfs.Op) bool {
			if hasFailed = op.Kind == kind; hasFailed {
				w.announce(f)
			}
			return hasFailed
		}
		return func() {
			for until := machine.Now() + failureComesWithin; !hasFailed && machine.Now() < until; {
				time.Sleep(100 * time.Millisecond)
			}
			disk.FailsNext = nil
			if hasFailed {
				f.node.kill(0)
			}
		}
	}
}

func troubleBucket(w *world, _ fault) func() {
	w.bucket.Troubles++
	return func() { w.bucket.Troubles-- }
}
