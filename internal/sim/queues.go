package sim

import (
	"fmt"
	"io"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	queueWorkers = 3
	lockMs       = 2000
	// poisonEvery is the distance between records that no worker ever accepts.
	poisonEvery = 37
)

// QueueCounts says what happened in the queues of a run.
type QueueCounts struct {
	Confirmed int // accepts
	GivenUp   int
	Expired   int
	Fenced    int // writes of leaders that were replaced
	Rewinds   int // after lost records
}

func (c *QueueCounts) add(other QueueCounts) {
	c.Confirmed += other.Confirmed
	c.GivenUp += other.GivenUp
	c.Expired += other.Expired
	c.Fenced += other.Fenced
	c.Rewinds += other.Rewinds
}

// RunQueues is like Run, with a share group on the topics, which are compacted. With an even seed there are
// transactions too, and of the faults only those that transactions survive.
func RunQueues(seed uint64, trace io.Writer) (Result, error) {
	return simulate(seed, trace, func(w *world) {
		if seed%2 == 0 {
			w.beginQueues(replicatedTopic, changingTopic)
			w.transactAmidFaults(cleanQueues, trimQueues)
		} else {
			w.beginQueues(strictTopic, changingTopic, uncleanTopic)
			w.injectFaults(faults, cleanQueues)
			w.heal()
		}
		w.checkQueues()
	})
}

// beginQueues creates the state topic, and starts workers on these topics.
func (w *world) beginQueues(topics ...int) {
	w.createTopic()
	w.awaitRecovery()
	for _, i := range topics {
		t := w.topics[i]
		q := &queue{topic: t, key: types.QueueKey{Group: "g", TopicID: t.id}, outcomes: newOutcomes(), config: sharepartition.Config{
			LockMs: lockMs, DeliveryLimit: pick[int16](w, 2, 3, 5), MaxLocks: pick[int64](w, 10, 100),
			BackoffMs: pick[int64](w, 0, 50), MayRenew: true, DeadLetters: w.chance(2), StoreArchiving: w.chance(2),
		}}
		w.queues = append(w.queues, q)
		for n := range queueWorkers {
			(&worker{queue: q, holder: &sharepartition.Holder{Member: fmt.Sprint("w", n)}}).fetch()
		}
	}
}

// cleanQueues lets compaction remove some of the newest committed records on one node.
func cleanQueues(w *world, n *node, _ int64) {
	for _, q := range w.queues {
		q.eachReplica(func(r *replica) {
			for at := max(r.log.start, r.core.HighWatermark()-50); at < r.core.HighWatermark() && r.id() == n.id; at++ {
				if rec := r.log.at(at); rec.content == nil && w.chance(3) {
					rec.cleanedBy |= 1 << n.id
				}
			}
		})
	}
}

// trimQueues is deleteRecords for the topics that have a queue.
func trimQueues(w *world, n *node, _ int64) {
	for _, q := range w.queues {
		q.applyRetention(n)
	}
}

// queue is a share group on one topic.
type queue struct {
	*topic
	key    types.QueueKey
	config sharepartition.Config
	outcomes
}

// delivered is an offset in the hands of a worker.
type delivered struct {
	*record
	gap    bool // its batch came without it
	answer int8
}

// worker is a member of the group. Like all clients it has any old metadata, so it fetches from whoever
// believes that it leads.
type worker struct {
	*queue
	holder *sharepartition.Holder
}

func (k *worker) fetch() {
	w := k.w
	var leaders []*leadership
	for _, n := range w.brokers {
		if l := n.process.leading(k.index); l != nil {
			leaders = append(leaders, l)
		}
	}
	if len(leaders) > 0 {
		e := pick(w, leaders...).engineOf(k.queue)
		if got := e.deliver(sharepartition.Want{Holder: k.holder, MaxRecords: w.between(1, 16), Exact: w.chance(2)}); len(got) > 0 {
			k.work(e, got)
			return
		}
	}
	w.after(w.between(0, pick[int64](w, 300, 3000)), k.fetch)
}

// work takes its time, now and then more than the lock allows, and acknowledges or goes away. The request waits
// at a process that is paused.
func (k *worker) work(e *queueEngine, got []delivered) {
	w := k.w
	tookMs, renews := w.between(0, pick[int64](w, 20, 20, 300, 300, 300, 3*lockMs/2)), w.chance(8)
	for i := range got {
		got[i].answer = k.decide(got[i], renews)
	}
	e.after(tookMs, func() {
		switch {
		case e.dropped():
		case w.chance(15):
			e.leave(k.holder.Member)
		case e.acknowledge(k.holder.Member, got) && renews:
			k.finish(e, slices.Clone(got))
		}
	})
	w.after(tookMs+1, k.fetch)
}

// finish answers for records whose locks were renewed.
func (k *worker) finish(e *queueEngine, got []delivered) {
	for i := range got {
		got[i].answer = k.decide(got[i], false)
	}
	e.after(k.w.between(0, lockMs), func() {
		if !e.dropped() {
			e.acknowledge(k.holder.Member, got)
		}
	})
}

func (k *worker) decide(d delivered, renews bool) int8 {
	switch {
	case renews:
		return sharepartition.Renew
	case d.gap:
		return sharepartition.Gap
	case d.offset%poisonEvery == 0 || k.w.chance(10):
		return sharepartition.Release
	case k.w.chance(30):
		return sharepartition.Reject
	}
	return sharepartition.Accept
}
