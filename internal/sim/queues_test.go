package sim

import "testing"

// Some writes of the state also arrive a second time, up to 15 seconds late, and the state's log is pruned.
func TestQueuesKeepTheirPromisesUnderFaults(t *testing.T) {
	sum := runSeeds(t, RunQueues, *seeds/16)
	t.Logf("%+v", sum.Queues)
	if q := sum.Queues; *oneSeed == 0 && min(q.Confirmed, q.GivenUp, q.Expired, sum.Transactions) == 0 {
		t.Error("too little has happened to prove anything")
	}
}

// A change to the simulator gives these seeds other events.
func TestQueueSeedsThatOnceFailed(t *testing.T) {
	for _, seed := range []uint64{
		7226447015722354977, 7226447015722365081, // an unclean election brought an older record back to a finished offset
		7226447015722353657, 7226447015722356146, 7226447015722363330, // retention hid that a finished offset had a new record
		7226447015722353553, // a follower joined the ISR with records that its leader could not compare
	} {
		if _, err := RunQueues(seed, nil); err != nil {
			t.Error(err)
		}
	}
}

// amidQueue repeats a fault until enough has happened, and then checks the queue of a topic.
func amidQueue(t *testing.T, topic int, enough func(QueueCounts) bool, fault func(w *world, leader *node)) {
	t.Helper()
	w := threeReplicas()
	w.beginQueues(topic)
	for round := 0; !enough(w.result.Queues) && w.violation == nil; round++ {
		if round == 100 {
			t.Fatalf("too little has happened to prove anything: %+v", w.result.Queues)
		}
		w.runFor(w.between(0, 3000))
		fault(w, w.node(w.topics[topic].registration.Leader))
		w.awaitRecovery()
	}
	if w.checkQueues(); w.violation != nil {
		t.Fatal(w.violation)
	}
}

// The leader is replaced, and hears of that seconds later.
func TestQueueTrap01_DeposedLeaderConfirmsNothing(t *testing.T) {
	amidQueue(t, strictTopic, func(c QueueCounts) bool { return c.Fenced >= 10 }, func(w *world, leader *node) {
		delayMetadata(w, leader, 10_000)
		next := leader.id%3 + 1
		w.topics[strictTopic].moveTo(next, next%3+1, leader.id)
		w.runFor(100)
		electPreferred(w, nil, 0)
		w.runFor(5000)
	})
}

// With durability=replicated, a power cut of all nodes takes records that the workers have finished.
func TestQueueTrap02_NewRecordsAtFinishedOffsetsAreDelivered(t *testing.T) {
	amidQueue(t, replicatedTopic, func(c QueueCounts) bool { return c.Rewinds >= 3 }, func(w *world, _ *node) { cutAllPower(w, nil, 0) })
}

// The power goes the moment that a worker has its confirmation.
func TestConfirmedAcceptSurvivesAPowerCutOfAllNodes(t *testing.T) {
	cuts := 0
	amidQueue(t, strictTopic, func(QueueCounts) bool { return cuts == 10 }, func(w *world, _ *node) {
		for before, untilMs := w.result.Queues.Confirmed, w.nowMs+patienceMs; w.result.Queues.Confirmed == before && w.violation == nil; w.step() {
			if w.nowMs > untilMs {
				w.violated("waited in vain for a confirmation")
			}
		}
		cuts++
		cutAllPower(w, nil, 0)
	})
}
