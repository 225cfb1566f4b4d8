package sim

import (
	"fmt"
	"io"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	format "github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// stateTopic stands for __transaction_state.
	stateTopic           = strictTopic
	transactionTimeoutMs = 10_000
)

// Each transaction writes one record to each of these topics.
var transactedTopics = []int{replicatedTopic, changingTopic}

// transactionFaults leaves out those that remove fsynced records.
var transactionFaults = []fault{
	crash((*node).kill), crash((*node).cutPower), cutAllPower, stopCleanly, pause, isolate, cutOneWay,
	disturbNetwork, stallDisk, delayMetadata, moveController, reassign, electPreferred, changeDurability,
}

// RunTransactions is like Run, with transactional producers of the old and the new protocol.
func RunTransactions(seed uint64, trace io.Writer) (Result, error) {
	return simulate(seed, trace, func(w *world) { w.transactAmidFaults() })
}

func (w *world) transactAmidFaults(always ...fault) {
	w.runCoordinators()
	var producers []*producer
	for i := range 4 {
		p := &producer{w: w, id: fmt.Sprint("p", i), version: int16(i%2) * txn.EpochPerTransaction}
		p.start()
		producers = append(producers, p)
	}
	w.injectFaults(transactionFaults, always...)
	for _, p := range producers {
		p.kill()
	}
	w.heal()
	w.checkTransactions()
}

func (w *world) runCoordinators() {
	for _, n := range w.brokers {
		if l := n.process.leading(stateTopic); l != nil {
			l.fireTimers()
		}
	}
	w.after(pollMs, w.runCoordinators)
}

// leader returns the leadership that the controller has given last, or nil.
func (w *world) leader(topic int) *leadership {
	if p := w.topics[topic].registration; p.Leader != partition.NoLeader {
		if l := w.node(p.Leader).process.leading(topic); l != nil && l.epoch == p.LeaderEpoch {
			return l
		}
	}
	return nil
}

// transaction is what its producer knows of it.
type transaction struct {
	txn.Ending      // Commit is set once the producer has asked for that
	confirmed  bool // EndTxn has succeeded
}

// producer is an application that starts anew whenever a request fails.
type producer struct {
	w       *world
	id      string
	version int16
	step    int // only the answer to the newest request counts
	// beforeCommit, if set, runs when EndTxn(commit) reaches the coordinator.
	beforeCommit func(coordinator *leadership)
}

func (p *producer) kill() { p.step++ }

// request lets the leader of a topic serve something, and goes on with next if that succeeds.
func (p *producer) request(topic int, serve func(l *leadership, answer func(kerrors.Code)), next func()) {
	p.step++
	step := p.step
	unlessOvertaken := func(ms int64, do func()) {
		p.w.after(ms, func() {
			if p.step == step {
				do()
			}
		})
	}
	again := func() { p.request(topic, serve, next) }
	unlessOvertaken(pick[int64](p.w, requestTimeoutMs, 2*transactionTimeoutMs), p.start)
	l := p.w.leader(topic)
	if l == nil {
		unlessOvertaken(retryMs, again)
		return
	}
	serve(l, func(code kerrors.Code) {
		switch code {
		case kerrors.None:
			unlessOvertaken(p.w.between(0, 300), next)
		case kerrors.ConcurrentTransactions:
			unlessOvertaken(retryMs, again)
		}
	})
}

func (p *producer) start() {
	var granted format.Producer
	p.request(stateTopic, func(l *leadership, answer func(kerrors.Code)) {
		respond(l, l.shard.Init(l.now(), p.id, transactionTimeoutMs, format.NoProducer), func(g txn.Grant) { granted = g.Producer; answer(g.Code) })
	}, func() { p.begin(granted) })
}

func (p *producer) begin(as format.Producer) {
	p.write(&transaction{Ending: txn.Ending{ID: p.id, Producer: as, Version: p.version}}, transactedTopics)
}

func (p *producer) write(t *transaction, topics []int) {
	if len(topics) == 0 {
		p.end(t)
		return
	}
	produce := func() {
		p.request(topics[0], func(l *leadership, answer func(kerrors.Code)) { l.admit(t, answer) }, func() { p.write(t, topics[1:]) })
	}
	if p.version >= txn.EpochPerTransaction {
		produce()
		return
	}
	p.request(stateTopic, func(l *leadership, answer func(kerrors.Code)) {
		a := txn.Addition{ID: p.id, Producer: t.Producer, Partitions: []types.TopicPartition{{Topic: p.w.topics[topics[0]].name}}}
		respond(l, l.shard.Add(l.now(), a), func(codes []kerrors.Code) { answer(codes[0]) })
	}, produce)
}

func (p *producer) end(t *transaction) {
	var granted format.Producer
	t.Commit = !p.w.chance(3)
	p.request(stateTopic, func(l *leadership, answer func(kerrors.Code)) {
		if t.Commit && p.beforeCommit != nil {
			p.beforeCommit(l)
		}
		respond(l, l.shard.End(l.now(), t.Ending), func(g txn.Grant) {
			granted, t.confirmed = g.Producer, g.Code == kerrors.None
			answer(g.Code)
		})
	}, func() { p.begin(granted) })
}

// checkTransactions waits until no transaction is open, and reads the logs as a consumer would.
func (w *world) checkTransactions() {
	results := map[*transaction]bool{}
	for _, topic := range transactedTopics {
		w.await("the open transactions to end", func() bool {
			l := w.leader(topic)
			return l != nil && len(l.producers.Undecided()) == 0
		})
		if w.violation != nil {
			return
		}
		open := map[int64][]*transaction{}
		for _, rec := range w.leader(topic).log.records {
			switch b, ok := rec.content.(txnBatch); {
			case !ok:
			case b.of != nil:
				open[b.ProducerID] = append(open[b.ProducerID], b.of)
			default:
				for _, t := range open[b.ProducerID] {
					w.checkResult(results, t, b.Marker.Commit)
				}
				delete(open, b.ProducerID)
			}
		}
	}
	w.result.Transactions = len(results)
}

func (w *world) checkResult(results map[*transaction]bool, t *transaction, committed bool) {
	if other, ok := results[t]; ok && other != committed {
		w.violated("transaction %+v is torn", *t)
	}
	if committed != t.Commit && (committed || t.confirmed) {
		w.violated("transaction %+v has the wrong result", *t)
	}
	results[t] = committed
}
