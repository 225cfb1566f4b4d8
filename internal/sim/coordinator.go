package sim

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	format "github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	pollMs         = 10
	writeTimeoutMs = 5000
)

// leadership is what a replica holds for transactions and queues during one leader epoch. It is the
// model of coordinator/runtime and txnservice, around the real coordinator core and producer state.
type leadership struct {
	*replica
	epoch     int32
	shard     *txn.Shard
	producers *producerstate.State

	states *stateShard  // once a queue has asked for its state
	engine *queueEngine // once a worker has asked for records
}

// txnBatch is the content of a record that a producer has written, or of a marker.
type txnBatch struct {
	producerstate.Batch
	of *transaction // nil for a marker
}

// leading returns the leadership of a topic that a process believes to have, or nil. The first
// call in an epoch loads it from the log.
func (p *process) leading(topic int) *leadership {
	if !p.running() || p.broker.replicas[topic] == nil {
		return nil
	}
	r := p.broker.replicas[topic]
	switch view := r.core.View(); {
	case view.Role != partition.RoleLeader:
		r.leads = nil
	case r.leads == nil || r.leads.epoch != view.LeaderEpoch:
		r.leads = &leadership{replica: r, epoch: view.LeaderEpoch, producers: producerstate.NewState()}
		r.leads.load()
	}
	return r.leads
}

func (l *leadership) ended() bool { return l.broker.leading(l.topic.index) != l }

func (l *leadership) now() coordinator.Now {
	return coordinator.Now{WallMs: l.w.nowMs, TickMs: l.w.nowMs}
}

var coordinatorConfig = config.Defaults().Transactions

func (l *leadership) load() {
	l.shard = txn.NewShard(txn.Env{
		Config: coordinatorConfig, Epoch: l.epoch, Image: func() *image.Image { return l.broker.image }, Send: l.dispatch,
		NewProducerID: func() (int64, bool) { return l.w.rng.Int64(), true }, Observe: func(txn.Event) {},
	})
	for _, rec := range l.log.records {
		switch c := rec.content.(type) {
		case coordinator.Record:
			l.w.must(l.shard.Replay(rec.offset, -1, c.Key, c.Value))
		case txnBatch:
			_, err := l.check(c.Batch, format.OriginReplication)
			l.w.must(err)
		}
	}
	l.output(l.shard.Loaded(l.now()), func(kerrors.Code) {})
}

func (l *leadership) fireTimers() {
	for out, ok := l.shard.FireTimer(l.now()); ok; out, ok = l.shard.FireTimer(l.now()) {
		l.output(out, func(kerrors.Code) {})
	}
}

// output appends the records of the core, and answers when they are committed or have failed.
func (l *leadership) output(out coordinator.Output, answer func(kerrors.Code)) {
	done := func(code kerrors.Code) {
		var err error
		if answer(code); code != kerrors.None {
			err = code
		}
		l.shard.Commit(l.core.HighWatermark())
		for _, e := range out.Effects {
			l.output(e.Deliver(l.now(), err), func(kerrors.Code) {})
		}
	}
	if view := l.core.View(); view.Admit(-1) != kerrors.None {
		done(kerrors.CoordinatorNotAvailable)
		return
	}
	for _, rec := range out.Records {
		l.w.must(l.shard.Replay(l.log.end(), -1, rec.Key, rec.Value))
		l.produce(-1, rec)
	}
	l.await(partition.Append{NextOffset: l.log.end()}, writeTimeoutMs, done)
}

// await calls done with the outcome of an append, unless the leadership ends first.
func (l *leadership) await(a partition.Append, leftMs int64, done func(kerrors.Code)) {
	l.after(pollMs, func() {
		view := l.core.View()
		a.Acks, a.Reign = -1, view.Reign
		switch final, code := view.Acked(a, partition.Reached{Durable: l.log.durable, HighWatermark: l.core.HighWatermark()}); {
		case l.ended():
		case final:
			done(code)
		case leftMs <= 0:
			done(kerrors.RequestTimedOut)
		default:
			l.await(a, leftMs-pollMs, done)
		}
	})
}

// respond calls answer with the response of the core, if its records get committed.
func respond[T any](l *leadership, res coordinator.Result[T], answer func(T)) {
	l.output(coordinator.Output{Records: res.Records, Effects: res.Effects}, func(code kerrors.Code) {
		if code == kerrors.None {
			answer(res.Response)
		}
	})
}

// dispatch sends markers. The network also keeps a copy of each, and delivers it much later.
func (l *leadership) dispatch(d txn.Dispatch) {
	w := l.w
	if prepare := l.log.at(d.Marker.Serial); l.topic.committed[prepare.offset] != prepare || prepare.epoch != l.epoch {
		w.violated("n%d sends markers for a Prepare record that it has not committed", l.id())
	}
	for _, target := range d.Targets {
		one, to := d, w.node(d.Broker)
		one.Targets = []txn.Target{target}
		topic := slices.IndexFunc(w.topics, func(t *topic) bool { return t.name == target.Topic })
		arrive := func(answer func(*kerrors.Code)) {
			if leader := to.process.leading(topic); leader != nil && leader.epoch == target.LeaderEpoch {
				leader.writeMarker(d.Marker, func(code kerrors.Code) { answer(&code) })
			}
		}
		w.after(w.drawDurationMs(), func() { arrive(func(*kerrors.Code) {}) })
		call(l.broker.process, to.process, arrive, func(code *kerrors.Code) {
			if code == nil {
				code = new(kerrors.RequestTimedOut)
			}
			if !l.ended() {
				l.output(l.shard.Marked(l.now(), one, []kerrors.Code{*code}), func(kerrors.Code) {})
			}
		})
	}
}

func (l *leadership) writeMarker(m format.Marker, done func(kerrors.Code)) {
	l.write(txnBatch{Batch: producerstate.Batch{
		ProducerID: m.Producer.ID, ProducerEpoch: m.Producer.Epoch, Transactional: true, Control: true,
		Marker: &producerstate.Marker{Commit: m.Commit, CoordinatorEpoch: m.CoordinatorEpoch, TransactionVersion: m.Version, Serial: m.Serial},
	}}, done)
}

// admit writes a record of t, if the broker that this one takes for the coordinator agrees.
func (l *leadership) admit(t *transaction, done func(kerrors.Code)) {
	implicit := t.Version >= txn.EpochPerTransaction
	guard, err := l.producers.Guard(t.Producer, 0, implicit, l.w.nowMs)
	home, _ := l.broker.image.Topics.Partition(l.w.topics[stateTopic].id, 0)
	if err != nil || home.Leader == partition.NoLeader {
		return
	}
	to := l.w.node(home.Leader).process
	call(l.broker.process, to, func(answer func(*kerrors.Code)) {
		if c := to.leading(stateTopic); c != nil {
			a := txn.Addition{ID: t.ID, Producer: t.Producer, Partitions: []types.TopicPartition{{Topic: l.topic.name}}, VerifyOnly: !implicit}
			respond(c, c.shard.Add(c.now(), a), func(codes []kerrors.Code) { answer(&codes[0]) })
		}
	}, func(code *kerrors.Code) {
		switch {
		case code == nil || l.ended():
		case *code != kerrors.None:
			done(*code)
		default:
			l.write(txnBatch{producerstate.Batch{ProducerID: t.Producer.ID, ProducerEpoch: t.Producer.Epoch, Transactional: true, Guard: guard}, t}, done)
		}
	})
}

// write appends a batch or marker. Sequence numbers are not part of the model.
func (l *leadership) write(b txnBatch, done func(kerrors.Code)) {
	if view := l.core.View(); view.Admit(-1) != kerrors.None {
		done(kerrors.NotEnoughReplicas)
		return
	}
	b.BaseOffset, b.LastOffset = l.log.end(), l.log.end()
	verdict, err := l.check(b.Batch, format.OriginCoordinator)
	switch {
	case err != nil:
		done(kerrors.CodeOf(err))
		return
	case verdict.Duplicate:
		b.LastOffset = verdict.LastOffset
	default:
		if b.Control {
			b.Marker.TransactionVersion, b.Marker.Serial = producerstate.VersionUnknown, 0 // not in the log
		}
		b.Guard = producerstate.Unverified
		l.produce(-1, b)
	}
	l.await(partition.Append{NextOffset: b.LastOffset + 1, Marker: b.Control}, writeTimeoutMs, done)
}

func (l *leadership) check(b producerstate.Batch, origin format.Origin) (producerstate.Verdict, error) {
	verdict, ended, err := l.producers.Apply(b, origin, l.w.nowMs)
	for _, c := range ended {
		l.w.must(l.producers.CompleteTxn(c))
	}
	return verdict, err
}
