package sim

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

const (
	// batchRecords is how many neighbours without a transaction form a batch, at most.
	batchRecords = 4
	// readBatches is how many batches one fetch sees.
	readBatches = 8
	stateEpoch  = 1
	// letterTopic takes the dead letters.
	letterTopic = strictTopic
)

// queueEngine is the model of sharefetch, around the real core of a queue.
type queueEngine struct {
	*leadership
	queue   *queue
	core    *sharepartition.Queue // nil until it is loaded
	acks    []waitingAck
	timerMs int64
	// holds is what the checks know about the locks.
	holds map[int64]hold
}

type waitingAck struct {
	ticket  sharepartition.Ticket
	confirm func()
}

// engineOf returns the engine of a leader of q's topic, and begins to load it if there is none.
func (l *leadership) engineOf(q *queue) *queueEngine {
	if l.engine == nil {
		l.engine = &queueEngine{leadership: l, queue: q, holds: map[int64]hold{}}
		l.engine.loadQueue()
	}
	return l.engine
}

func (e *queueEngine) dropped() bool { return e.ended() || e.engine != e }

func (e *queueEngine) time() sharepartition.Now {
	return sharepartition.Now{WallMs: e.w.nowMs, TickMs: e.w.nowMs}
}

// fail drops the queue. The next worker loads it again, or tries to.
func (e *queueEngine) fail(err error) {
	e.note("drops its queue of epoch %d with code %d", int64(e.epoch), int64(kerrors.CodeOf(err)))
	e.engine = nil
}

// loadQueue reads the stored state. If there is none, it stands in for the coordinator of the group.
func (e *queueEngine) loadQueue() {
	key := e.queue.key
	e.askState(func(s *stateShard) (sharestate.Outcome, error) { return s.core.Read(s.now(), key, e.epoch) }, func(a *stateAnswer) {
		switch {
		case kerrors.CodeOf(a.err) == kerrors.InvalidRequest:
			e.askState(func(s *stateShard) (sharestate.Outcome, error) {
				return s.core.Initialize(s.now(), key, stateEpoch, sharestate.NotBegun)
			}, func(*stateAnswer) { e.loadQueue() })
		case a.err != nil:
			e.fail(a.err)
		case a.StartOffset == sharestate.NotBegun:
			e.core = sharepartition.Begin(e.queue.config, e.epoch, 0)
			e.core.NoteEpochs(e.epochs())
			e.follow()
		default:
			e.takeOver(a.State)
		}
	})
}

func (e *queueEngine) takeOver(st sharestate.State) {
	e.note("loads its queue of epoch %d at offset %d", int64(e.epoch), st.StartOffset)
	notes, err := sharereport.ParseNotes(st.Notes)
	e.core = sharepartition.Load(e.queue.config, e.epoch, sharepartition.Stored{Start: st.StartOffset, Batches: st.Batches, Notes: notes})
	e.core.NoteEpochs(e.epochs())
	if err != nil {
		if !e.queue.stateLost() {
			e.w.must(err)
		}
		e.follow()
		return
	}
	end := sharepartition.CommonEnd(notes, e.epochs(), e.log.end())
	e.core.Rewind(end)
	e.queue.loaded(e, notes, end)
	e.follow()
}

func (e *queueEngine) epochs() (all []sharereport.Epoch) {
	for _, entry := range e.log.epochs.Entries() {
		all = append(all, sharereport.Epoch(entry))
	}
	return all
}

// follow starts the work that the core asks for, and confirms the acknowledgements that it calls stored.
func (e *queueEngine) follow() {
	if letters, ok := e.core.NextLetters(); ok {
		e.sendLetters(letters)
	}
	if w, ok := e.core.NextWrite(); ok {
		e.store(w)
	}
	if dueMs, ok := e.core.NextDeadline(); ok && (e.timerMs == 0 || dueMs < e.timerMs) {
		e.timerMs = dueMs
		e.after(max(0, dueMs-e.w.nowMs), func() {
			if !e.dropped() && e.timerMs == dueMs {
				e.timerMs = 0
				e.core.Tick(e.time())
				e.follow()
			}
		})
	}
	e.acks = slices.DeleteFunc(e.acks, func(a waitingAck) bool {
		settled := e.core.Settled(a.ticket)
		if settled {
			a.confirm()
		}
		return settled
	})
}

func (e *queueEngine) store(w sharepartition.Write) {
	c := sharestate.Change{StateEpoch: stateEpoch, LeaderEpoch: e.epoch, Start: w.Start, Finished: w.Finished, Batches: w.Batches, Replace: w.Replace}
	if w.Notes != nil {
		c.Notes = w.Notes.Append(nil)
	}
	insist(e, queueStateTopic, func(l *leadership, answer func(*stateAnswer)) {
		s, key := l.stateShard(), e.queue.key
		before, _ := s.core.Summary(key) // fails only for a partition that does not exist
		s.run(func(s *stateShard) (sharestate.Outcome, error) { return s.core.Write(s.now(), key, c) }, answer)
		if after, _ := s.core.Summary(key); !c.Replace {
			e.queue.checkProgress(before.Response, after.Response)
		}
	}, func(a *stateAnswer) {
		if a.err != nil {
			e.w.result.Queues.Fenced++
			e.fail(a.err)
			return
		}
		e.note("has stored its queue of epoch %d at offset %d", int64(e.epoch), w.Start)
		e.queue.stored(e, w)
		e.core.Written()
		e.follow()
	})
}

// sendLetters tells the core if that takes long, as a server does after a failed attempt.
func (e *queueEngine) sendLetters(letters []sharepartition.Letter) {
	answered := false
	e.after(2*retryMs, func() {
		if !answered && !e.dropped() {
			e.core.LettersDelayed()
			e.follow()
		}
	})
	insist(e, letterTopic, func(l *leadership, answer func(*bool)) {
		if !l.commit(nil, func(ok bool) { answer(&ok) }) {
			answer(nil)
		}
	}, func(ok *bool) {
		if answered = true; !*ok {
			e.sendLetters(letters)
			return
		}
		e.queue.lettered(letters)
		e.core.LettersDone(e.time(), true)
		e.follow()
	})
}

// deliver acquires records for a worker.
func (e *queueEngine) deliver(want sharepartition.Want) (got []delivered) {
	if e.core == nil {
		return nil
	}
	defer e.follow()
	e.core.LogStartMoved(e.time(), e.log.start)
	e.queue.deletedBelow = max(e.queue.deletedBelow, e.log.start)
	from, ok := e.core.Wanted(e.time())
	if !ok {
		return nil
	}
	for _, r := range e.core.Acquire(e.time(), want, from, e.batches(from)).Ranges {
		e.note("delivers offsets %d to %d", r.First, r.Last)
		for offset := r.First; offset <= r.Last; offset++ {
			if rec := e.log.at(offset); e.queue.checkDelivery(e, want.Holder.Member, rec, r) {
				got = append(got, delivered{record: rec, gap: e.cleaned(rec)})
			}
		}
	}
	return got
}

func (e *queueEngine) cleaned(rec *record) bool { return rec.cleanedBy&(1<<e.id()) != 0 }

// batches returns the headers from the one with offset from on, as a group with read_committed sees them.
func (e *queueEngine) batches(from int64) (all []sharepartition.Batch) {
	var previous *record // that the last batch ends with
	for at := max(from-from%batchRecords, e.log.start); at < e.replica.core.HighWatermark() && len(all) < readBatches; at++ {
		rec := e.log.at(at)
		visible, decided := e.visible(rec)
		if !decided {
			break
		}
		if !visible || e.cleaned(rec) {
			f := e.queue.fateOf(rec)
			f.empty, f.finishedIn = true, max(f.finishedIn, e.epoch)
		}
		switch {
		case e.cleaned(rec):
			continue
		case previous != nil && previous.content == nil && rec.content == nil && previous.offset/batchRecords == at/batchRecords:
			all[len(all)-1].Last = at
		default:
			all = append(all, sharepartition.Batch{First: at, Last: at, Skip: !visible})
		}
		previous = rec
	}
	return slices.DeleteFunc(all, func(b sharepartition.Batch) bool { return b.Last < from })
}

// visible reports whether rec is neither a marker nor aborted, and whether that is known yet.
func (e *queueEngine) visible(rec *record) (visible, decided bool) {
	b, ok := rec.content.(txnBatch)
	if !ok || b.Control {
		return !ok, true
	}
	for at := rec.offset; at < e.replica.core.HighWatermark(); at++ {
		if m, ok := e.log.at(at).content.(txnBatch); ok && m.Control && m.ProducerID == b.ProducerID {
			return m.Marker.Commit, true
		}
	}
	return false, false
}

// acknowledge applies the answers of a worker. It returns false if they are refused.
func (e *queueEngine) acknowledge(member string, got []delivered) bool {
	var acks []sharepartition.Ack
	for _, d := range got {
		acks = append(acks, sharepartition.Ack{First: d.offset, Last: d.offset, Answers: []int8{d.answer}})
	}
	ticket, err := e.core.Acknowledge(e.time(), member, acks)
	e.note("answers an acknowledgement from offset %d with code %d", got[0].offset, int64(kerrors.CodeOf(err)))
	if e.queue.checkAcknowledged(e, member, got, err); err == nil {
		got := slices.Clone(got)
		e.acks = append(e.acks, waitingAck{ticket, func() { e.queue.checkConfirmed(e, got) }})
		e.follow()
	}
	return err == nil
}

// leave ends the session of a worker.
func (e *queueEngine) leave(member string) {
	e.core.Leave(e.time(), member)
	e.queue.left(e, member)
	if e.follow(); e.core.Idle() {
		e.engine = nil
	}
}
