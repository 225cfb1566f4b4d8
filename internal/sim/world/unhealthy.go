package world

import (
	"slices"
	"time"
)

// This file has the faults that leave a broker running, and slower or less reachable than the others.

// lagTimeMs is short in most runs. Only with a longer one does a cluster work around a replica before the lag limit.
func (w *world) lagTimeMs() int {
	if w.has("long-lag-limit", 0) {
		return 30_000
	}
	return 4000
}

// slowDisk adds latency to each fsync.
func slowDisk(w *world, f fault) func() {
	f.node.host.Disk.Slowness = w.UpTo(pick(w, 50*time.Millisecond, 2*time.Second))
	return func() { f.node.host.Disk.Slowness = 0 }
}

// hangDisk lets each fsync take longer than a disk may be stuck.
func hangDisk(w *world, f fault) func() {
	f.node.host.Disk.Slowness = 6*time.Second + w.UpTo(3*time.Second)
	return func() { f.node.host.Disk.Slowness = 0 }
}

// weakenDisk takes most of a disk's bandwidth, as when a cloud volume has used up its burst credits.
func weakenDisk(w *world, f fault) func() {
	disk := f.node.host.Disk
	disk.BytesPerSecond = pick[int64](w, 2<<10, 8<<10, 32<<10)
	return func() { disk.BytesPerSecond = w.diskRate() }
}

func (w *world) diskRate() int64 { return choose[int64](w, "disk-rate", 0, 0, 12<<20) }

// blockReplication plays a firewall that keeps the other nodes from connecting to a broker, which still reaches them. When
// they have noticed, another broker restarts, so that its partitions need new leaders.
func blockReplication(w *world, f fault) {
	for _, other := range w.machines {
		if other != f.node {
			defer other.host.BlockDials(f.node.host, clientPort)()
		}
	}
	for range pick(w, 1, 8, 8) { // each call spares half of the connections
		f.node.host.ResetConnections()
	}
	time.Sleep(12*time.Second + f.lasts)
	if other := w.leaderBefore(f.node); other != f.node && other.isUp() {
		other.stop(w.UpTo(time.Second))
	}
	time.Sleep(3 * time.Second)
}

// leaderBefore returns the leader of a partition for which n is next in line and has a rival, or else any broker.
func (w *world) leaderBefore(n *node) *node {
	for _, p := range w.partitions {
		s := p.state
		if s == nil || s.Leader < 0 || len(s.ISR) < 3 {
			continue
		}
		isCandidate := func(id int32) bool { return id != s.Leader && s.InISR(id) }
		if s.Replicas[slices.IndexFunc(s.Replicas, isCandidate)] == n.id {
			return w.node(s.Leader)
		}
	}
	return pick(w, w.nodes...)
}
