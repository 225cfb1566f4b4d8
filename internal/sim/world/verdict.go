package world

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/sim/hooks"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// awaitRecovery returns when all replicas are in sync again.
func (w *world) awaitRecovery() {
	w.await(promise.Serves, func(ctx context.Context) error {
		for _, n := range w.nodes {
			if n.needsRestart && n.isServing {
				n.stop(0)
				return fmt.Errorf("node %d has an offline disk", n.id)
			}
		}
		err := w.whole()
		if err != nil {
			w.electWhereTheManualSaysSo(ctx)
			w.leaveOtherHistories()
		}
		return err
	})
	w.tell("all replicas are in sync")
}

// judge ends the workloads, and checks all that the cluster has.
func (w *world) judge() {
	w.isOver = true
	if w.has("accept-no-loss", 30) {
		w.acceptNoLoss()
	}
	w.readEverything()
	for _, n := range w.nodes {
		w.checkRecovery(n, 100)
	}
	for _, check := range w.lastChecks {
		w.await(check.kept, check.try)
	}
	w.isJudged = true
	for _, end := range w.endings {
		end()
	}
	w.checkVerdict()
	w.countChecked()
	if w.has("restore-in-the-end", 50) {
		w.restoreFromBucket()
	}
	if w.has("other-leaders-in-the-end", 25) {
		w.electOtherLeaders()
		w.readEverything()
	}
	if w.has("one-stays-down", 20) || w.replacesDeadBrokers() {
		w.loseNodeForGood()
	}
	w.awaitNoPacks()
}

func (w *world) allServe() error {
	for _, n := range w.nodes {
		broker, ok := w.metadata.Cluster.Broker(n.id)
		if !n.isServing || n.isStopping || !ok || broker.Fenced || broker.InControlledShutdown {
			return fmt.Errorf("node %d does not serve", n.id)
		}
	}
	return w.controllersServe()
}

// whole returns nil if all nodes serve, and each partition has a leader and all its replicas in sync.
func (w *world) whole() error {
	if err := w.allServe(); err != nil {
		return err
	}
	for _, p := range w.partitions {
		switch s := p.state; {
		case s == nil:
			return fmt.Errorf("%v is not in the metadata", p)
		case p.mayHaveLost && s.Leader >= 0: // a follower may keep records that this leader lacks
		case s.Leader < 0 || len(s.ISR) < len(s.Replicas) || p.isMoving() || p.hasGap():
			return errors.New(p.describe())
		}
	}
	return nil
}

func (p *partition) describe() string {
	s := p.state
	text := fmt.Sprintf("%v has the leader %d, the replicas %v, the ISR %v and the ELR %v", p, s.Leader, s.Replicas, s.ISR, s.ELR)
	for _, id := range s.Replicas {
		if l := p.replicas[id].Log; l != nil {
			text += fmt.Sprintf("; node %d has %d to %d, committed below %d and stable below %d",
				id, l.LogStartOffset(), l.LogEndOffset(), l.HighWatermark(), l.LastStableOffset())
			if gaps := l.Missing(); len(gaps) > 0 {
				text += fmt.Sprintf(", and lacks %+v", gaps)
			}
		}
	}
	return text
}

// electWhereTheManualSaysSo elects the replica that reaches furthest, in a partition that waits for an unclean election
// although all nodes serve. It does so only where the model has predicted that wait.
func (w *world) electWhereTheManualSaysSo(ctx context.Context) {
	if w.allServe() != nil {
		return
	}
	waiting := slices.DeleteFunc(slices.Clone(w.partitions), func(p *partition) bool { return !p.waitsForElection() })
	if len(waiting) > 0 {
		time.Sleep(2 * time.Second) // in which restarted replicas compare their logs
	}
	for _, p := range waiting {
		if !p.waitsForElection() || w.allServe() != nil {
			continue
		}
		if len(p.state.Replicas) == 1 && p.replicas[p.state.Replicas[0]].Log == nil && p.isHarmed(func(h *harm) bool { return h.isSlip }) {
			w.stopChecking(p, "the operator gives up an only replica whose disk is gone")
		}
		w.count("unclean elections")
		p.uncleanElection = &uncleanElection{}
		for _, id := range p.state.Replicas {
			if r := &p.replicas[id]; r.Log != nil {
				p.uncleanElection.owedBelow = max(p.uncleanElection.owedBelow, r.owed.below)
			}
		}
		if w.Chance(50) && w.acceptLossOf(p) {
			continue
		}
		if err := w.elect(ctx, p, p.furthest(), kadm.ElectLiveReplica); err != nil {
			w.tell("the operator gets: %v", err)
		}
	}
}

func (w *world) acceptLossOf(p *partition) bool {
	p.maySetGroupsBack, w.mayReportLoss = true, true
	return w.tryCommand("cluster", "accept-loss", "--topic", p.Topic, "--partition", fmt.Sprint(p.Partition), "--yes")
}

func (p *partition) waitsForElection() bool {
	return p.state != nil && p.state.Leader < 0 && p.mayNeedElection()
}

// furthest returns the replica whose last record has the latest leader epoch, and of those the one with the longest log.
func (p *partition) furthest() int32 {
	lastEpoch := func(r *replica) (int32, bool) {
		if r.Log == nil || r.end <= r.start {
			return 0, false
		}
		return hooks.EpochAt(r.Log, r.end-1)
	}
	return slices.MaxFunc(p.state.Replicas, func(a, b int32) int {
		epochA, hasA := lastEpoch(&p.replicas[a])
		epochB, hasB := lastEpoch(&p.replicas[b])
		if hasA && hasB && epochA != epochB {
			return cmp.Compare(epochA, epochB)
		}
		return cmp.Compare(p.replicas[a].end, p.replicas[b].end)
	})
}

func (w *world) electOtherLeaders() {
	for _, p := range w.partitions {
		next := pick(w, p.state.ISR...)
		if next != p.state.Leader {
			w.try(func(ctx context.Context) error { return w.elect(ctx, p, next, kadm.ElectPreferredReplica) })
		}
	}
}

func (w *world) readEverything() { w.readPartitions(func(*partition) bool { return true }) }

// readPartitions writes a last record to each chosen partition, and reads up to it with read_committed.
func (w *world) readPartitions(isChosen func(*partition) bool) {
	producer := w.client()
	defer producer.Close()
	done := make(chan struct{})
	running := 0
	for _, t := range slices.Concat(w.topics, w.sideTopics) {
		for _, p := range t.partitions {
			if p.mayHaveLost || !isChosen(p) {
				continue
			}
			running++
			go func() {
				if t == w.scratch.topic { // franz-go keeps the first id that it hears for a name
					w.awaitEverywhere(p.existsIn)
				}
				w.readToTheEnd(p, w.writeLast(producer, p))
				done <- struct{}{}
			}()
		}
	}
	for range running {
		<-done
	}
}

func (w *world) writeLast(producer *kgo.Client, p *partition) *write {
	last := w.newWrite(p, nil)
	last.key = fmt.Sprint("last", last.id)
	last.isTombstone = false
	var refused error
	w.send(producer, last, func(err error) { refused = err })
	w.await(promise.Serves, func(context.Context) error {
		if last.offset < 0 && !p.mayHaveLost {
			return errors.Join(fmt.Errorf("%v takes no record", p), refused)
		}
		return nil
	})
	return last
}

// readToTheEnd believes a loss in a compacted topic only if it sees it three times, because the cleaner may remove a
// tombstone between two fetches, of which the first has got the older record.
func (w *world) readToTheEnd(p *partition, last *write) {
	var missing error
	for range 3 {
		if p.mayHaveLost {
			return
		}
		if missing = p.missing(w.readUpTo(p.Topic, last)); missing == nil {
			return
		}
		if !p.topic.isCompacted {
			break
		}
		time.Sleep(time.Second)
	}
	w.fail(promise.NoLoss, "%v", missing)
}

// readUpTo reads the partition of a record, in its own topic or in a copy of that.
func (w *world) readUpTo(topic string, last *write) *reading {
	p := last.partition
	start := kgo.NewOffset().AtStart()
	client := w.client(
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(start),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {p.Partition: start}}),
	)
	defer client.Close()
	r := newReading(0, last.offset)
	w.await(promise.Serves, func(ctx context.Context) error {
		var refused error
		for !r.found[last] && ctx.Err() == nil && p.highestStart <= last.offset {
			fetches := client.PollFetches(ctx)
			refused = fetches.Err()
			fetches.EachRecord(func(record *kgo.Record) { r.add(w.consumed(p, record), record.Offset) })
		}
		if !r.found[last] && p.highestStart <= last.offset {
			return errors.Join(fmt.Errorf("a consumer gets %d records, but not as far as %v: %s", len(r.found), last, p.describe()), refused)
		}
		return nil
	})
	w.lookAt(p)
	r.start = p.highestStart
	return r
}
