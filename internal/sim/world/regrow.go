package world

import (
	"slices"
	"time"
)

// regrowScene comes after the last round of faults, because any restart of a follower would heal what it leaves stuck.
var regrowScene = faultKind{name: "restart-and-grow", percent: 70, delays: true, target: leaderOfPartition, work: restartAndGrow}

func (w *world) mayRegrow() {
	if w.faults.areGentle || !w.hasInAnyTheme(regrowScene.name, regrowScene.percent) {
		return
	}
	p := w.anyCanRegrow()
	if p == nil {
		return
	}
	w.strike(fault{kind: &regrowScene, partition: p, cause: "chance"}, 0)
	w.awaitEndOfFaults()
	w.awaitRecovery()
}

// anyCanRegrow returns a strict, purged partition that needs two replicas in sync, or nil.
func (w *world) anyCanRegrow() *partition {
	for _, i := range w.Random.Perm(len(w.partitions)) {
		p := w.partitions[i]
		if !slices.Contains(w.topics, p.topic) || !p.topic.isStrict || !p.topic.isPurged || p.topic.isCompacted {
			continue
		}
		if !p.mayHaveLost && p.hasJudgedLeader() && len(p.state.Replicas) > 1 && w.minISROf(p.topic) > 1 {
			return p
		}
	}
	return nil
}

// restartAndGrow gives a partition only new followers, while its log starts within a batch and its leader restarts. Below
// min.insync.replicas, the high watermark then stays at that log start until one of them is in sync.
func restartAndGrow(w *world, f fault) {
	n, p := f.node, f.partition
	replicas := slices.Clone(p.state.Replicas)
	p.isQuiet = true
	defer func() { p.isQuiet = false }()
	w.move(p, []int32{n.id})
	isAlone := waitUpTo(time.Second, func() bool { return len(p.state.Replicas) == 1 && p.state.Leader == n.id })
	if !isAlone {
		w.move(p, replicas)
		return
	}
	w.writeUnpromised(p, n, batchRecords)
	end := p.replicas[n.id].end
	waitUpTo(time.Second, func() bool { return p.committed >= end })
	w.purge([]*partition{p}, func(*partition) int64 { return end - 1 })
	heal := w.cutOffFromBrokers(n)
	defer heal()
	w.move(p, replicas)
	n.kill(0)
}
