package sim

import (
	"flag"
	"fmt"
	"io"
	"slices"
	"testing"
)

var (
	oneSeed = flag.Uint64("seed", 0, "run only this seed, and print its events")
	seeds   = flag.Uint64("seeds", 200, "run the seeds from 1 to this one")
)

// runSeeds runs the seeds from 1 to last, or only the one of -seed.
func runSeeds(t *testing.T, run func(uint64, io.Writer) (Result, error), last uint64) (sum Result) {
	first, trace := uint64(1), io.Writer(nil)
	if *oneSeed != 0 {
		first, last, trace = *oneSeed, *oneSeed, t.Output()
	}
	for seed := first; seed <= last; seed++ {
		r, err := run(seed, trace)
		if err != nil {
			t.Fatal(err)
		}
		sum.Add(r)
	}
	t.Log(sum)
	return sum
}

func TestSeeds(t *testing.T) {
	if sum := runSeeds(t, Run, *seeds); *oneSeed == 0 && (sum.Acked == 0 || sum.Elections == 0 || sum.Truncations == 0) {
		t.Error("too little has happened to prove anything")
	}
}

func TestOldCopyOfADiskLosesNothing(t *testing.T) {
	if sum := runSeeds(t, RunOldCopies, *seeds/4); *oneSeed == 0 && sum.OldCopies == 0 {
		t.Error("no copy was restored")
	}
}

// A change to the simulator gives these seeds other events, so each of the faults also has a
// script in the core that had it.
func TestSeedsThatOnceFailed(t *testing.T) {
	for _, seed := range []uint64{
		64, 158, // a follower kept diverged records below the leader's log start
		1387,                // an ISR proposal was applied after its repetition had been refused
		7226447015722355253, // a leader dropped tombstones before it had read that a lagging replica was removed
		7226447015722361063, // the late registration of a dead process was taken for an old copy of the disk
		4881733677662339438, // such a registration reached a new controller, and made the successor's disk look like a copy
	} {
		if _, err := Run(seed, nil); err != nil {
			t.Error(err)
		}
	}
}

func TestSameSeedSameEvents(t *testing.T) {
	var last Result
	for seed := range uint64(10) {
		first, _ := Run(seed, nil)
		again, _ := Run(seed, nil)
		if first != again || first.Hash == last.Hash {
			t.Errorf("seed %d has hash %x, then %x; the seed before has %x", seed, first.Hash, again.Hash, last.Hash)
		}
		last = first
	}
}

// threeReplicas returns a running cluster with the usual settings. Its controllers are
// nodes of their own, so that they see every step.
func threeReplicas() *world {
	w := newWorld(1, nil)
	w.form(shape{brokers: 3, replicas: 3, minISR: 2, sessionMs: 9000, lagMs: 30_000, fetchRecords: 100})
	return w
}

// orders returns the different orders of ids, which is sorted.
func orders(ids ...int32) [][]int32 {
	if len(ids) == 0 {
		return [][]int32{nil}
	}
	var out [][]int32
	for i, id := range ids {
		if i > 0 && id == ids[i-1] {
			continue
		}
		for _, rest := range orders(slices.Concat(ids[:i], ids[i+1:])...) {
			out = append(out, append(rest, id))
		}
	}
	return out
}

// Each broker loses power and starts again. The steps are shorter than a session, or longer.
func TestEveryOrderOfPowerCutsAndRestarts(t *testing.T) {
	for _, order := range orders(1, 1, 2, 2, 3, 3) {
		for _, stepMs := range []int64{200, 10_000} {
			w := threeReplicas()
			for _, id := range order {
				if n := w.node(id); n.process != nil {
					n.cutPower()
				} else {
					n.start()
				}
				w.runFor(stepMs)
			}
			if w.awaitRecovery(); w.violation != nil {
				t.Fatalf("order %v with steps of %d ms: %v", order, stepMs, w.violation)
			}
		}
	}
}

func TestStrictRecoversFromPowerCutWithAnyTwoReplicas(t *testing.T) {
	for _, order := range orders(1, 2, 3) {
		t.Run(fmt.Sprint(order[:2]), func(t *testing.T) {
			w := threeReplicas()
			for _, n := range w.nodes {
				n.cutPower()
			}
			for _, n := range slices.Concat(w.voters, []*node{w.node(order[0]), w.node(order[1])}) {
				n.start()
				w.runFor(1000)
			}
			strict := w.topics[strictTopic]
			acked := strict.acked
			if w.await("an acknowledgement", func() bool { return strict.acked > acked }); w.violation != nil {
				t.Fatal(w.violation)
			}
		})
	}
}

// The leader removes a stalled follower before it has read that it needs all three.
func TestMinISRRisesWhileMetadataIsLate(t *testing.T) {
	w := threeReplicas()
	w.configure("durability", "strict")
	for range 20 {
		w.configure("min.insync.replicas", "2")
		w.heal()
		leader := w.topics[changingTopic].registration.Leader
		delayMetadata(w, w.node(leader), longestFaultMs)
		stallDisk(w, w.node(leader%3+1), longestFaultMs)
		w.runFor(1000)
		w.configure("min.insync.replicas", "3")
		if w.heal(); w.violation != nil {
			t.Fatal(w.violation)
		}
	}
}

// An operator lowers min.insync.replicas during an outage, in the hope that it helps.
func TestMinISRChangesWhileThereIsNoLeader(t *testing.T) {
	w := threeReplicas()
	for _, n := range w.brokers {
		isolate(w, n, longestFaultMs)
	}
	w.await("the last leader to be fenced", func() bool { return w.topics[changingTopic].registration.Leader < 0 })
	w.configure("min.insync.replicas", "1")
	if w.heal(); w.violation != nil {
		t.Fatal(w.violation)
	}
}

// Brokers that recover for longer than their sessions last are fenced one after the other, by
// controllers that have kept their power or not.
func TestStrictRecoversWithAnyTwoReplicasThatStartLate(t *testing.T) {
	for _, order := range orders(1, 2, 3) {
		w := threeReplicas()
		for _, n := range w.brokers {
			n.cutPower()
		}
		w.runFor(30_000)
		w.node(order[0]).start()
		w.node(order[1]).start()
		strict := w.topics[strictTopic]
		acked := strict.acked
		if w.await("an acknowledgement", func() bool { return strict.acked > acked }); w.violation != nil {
			t.Fatalf("with %v: %v", order[:2], w.violation)
		}
	}
}

// A broker is cut off until it is no replica any more, and gets only the newest image, in which it
// is one again.
func TestReplicaThatMissesItsRemovalMissesNoTombstone(t *testing.T) {
	w := threeReplicas()
	strict, away := w.topics[strictTopic], w.node(3)
	isolate(w, away, 60_000)
	strict.moveTo(1, 2)
	w.await("the move", func() bool { return len(strict.registration.Replicas) == 2 })
	w.runFor(5000)
	dropTombstones(w, nil, 0)
	droppedMs := w.nowMs
	strict.moveTo(1, 2, 3)
	if w.awaitRecovery(); w.violation != nil || away.logs[strictTopic].begunMs <= droppedMs {
		t.Fatalf("the log was begun at %d ms and tombstones dropped at %d ms: %v", away.logs[strictTopic].begunMs, droppedMs, w.violation)
	}
}

// A leader with late metadata still has a follower in its ISR, and counts its fetches after a restart,
// although it is fenced. So a copy of the follower's disk from before that restart lacks acknowledged
// records. When the leader loses its disk, only the third replica has them, and the copy must not lead.
func TestCopyFromBeforeAFencedRunIsNotElected(t *testing.T) {
	w := threeReplicas()
	strict := w.topics[strictTopic]
	leader := w.node(strict.registration.Leader)
	copied := w.node(leader.id%3 + 1)
	stallDisk(w, w.node(copied.id%3+1), 25_000)
	w.await("the third replica to leave the ISR", func() bool { return len(strict.registration.ISR) == 2 })
	w.runFor(500)
	for _, v := range w.voters {
		w.net.cutUntilMs[v.id][leader.id] = w.nowMs + 20_000
	}
	stopCleanly(w, copied, 700)
	w.await("the clean stop", func() bool { return copied.process == nil })
	marker, end := copied.cleanEpoch, copied.logs[strictTopic].end()

	copied.start()
	w.await("the registration", func() bool { return copied.process.broker.replicas[strictTopic] != nil })
	for _, v := range w.voters {
		w.net.cutUntilMs[copied.id][v.id] = w.nowMs + 5000
	}
	acked := strict.acked
	w.runFor(3000)
	if b, _ := w.quorum.image.Cluster.Broker(copied.id); !b.Fenced || strict.acked == acked {
		t.Fatalf("want acknowledgements while the follower is fenced, got %d with fenced=%v", strict.acked-acked, b.Fenced)
	}

	copied.cutPower()
	copied.logs[strictTopic].truncate(end)
	copied.cleanEpoch, strict.oldCopy, strict.oldCopyStarts = marker, copied, copied.starts
	leader.loseDisk()
	copied.start()
	leader.start()
	if w.runFor(20_000); w.violation != nil || strict.registration.Leader >= 0 {
		t.Fatalf("%s: %v", describe(strict.registration), w.violation)
	}
}

func TestLeaderWithAFullDiskHandsOver(t *testing.T) {
	w := threeReplicas()
	strict := w.topics[strictTopic]
	full := w.node(strict.registration.Leader)
	fillDisk(w, full, 10*patienceMs)
	w.await("another leader", func() bool { return strict.registration.Leader != full.id })
	acked := strict.acked
	if w.await("an acknowledgement", func() bool { return strict.acked > acked }); w.violation != nil {
		t.Fatal(w.violation)
	}
}

func TestLeadersRestWhenAllDisksAreFull(t *testing.T) {
	w := threeReplicas()
	for _, n := range w.brokers {
		fillDisk(w, n, 60_000)
	}
	strict := w.topics[strictTopic]
	before := strict.registration.LeaderEpoch
	w.runFor(60_000)
	changes := strict.registration.LeaderEpoch - before
	if w.awaitRecovery(); w.violation != nil || changes > 8 {
		t.Fatalf("%d leaders in a minute: %v", changes, w.violation)
	}
}
