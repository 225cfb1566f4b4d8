package sharepartition

import (
	"iter"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// The answers that a worker can give about an offset.
const (
	Gap     int8 = 0 // it has no record
	Accept  int8 = 1
	Release int8 = 2
	Reject  int8 = 3
	Renew   int8 = 4
)

// Ack is what a worker says about a range: one answer for all of it, or one for each offset.
type Ack struct {
	First, Last int64
	Answers     []int8
}

// Ticket says what must be stored before an acknowledgement may be confirmed; see Settled.
type Ticket struct{ write, letter int64 }

// CheckAcks refuses what no state could make right (KafkaApis.validateAcknowledgementBatches).
func CheckAcks(acks []Ack, mayRenew bool) error {
	next := int64(0)
	for _, a := range acks {
		if a.First < next || a.First > a.Last || a.Last == 1<<63-1 || len(a.Answers) == 0 || len(a.Answers) > 1 && int64(len(a.Answers)-1) != a.Last-a.First {
			return kerrors.New(kerrors.InvalidRequest, "the acknowledgement of offsets %d to %d is out of order, or has the wrong number of answers", a.First, a.Last)
		}
		for _, answer := range a.Answers {
			if answer < Gap || answer > Renew || answer == Renew && !mayRenew {
				return kerrors.New(kerrors.InvalidRequest, "this request cannot acknowledge with type %d", answer)
			}
		}
		next = a.Last + 1
	}
	return nil
}

// span is a range with one answer.
type span struct {
	first, last int64
	answer      int8
}

func spans(acks []Ack) iter.Seq[span] {
	return func(yield func(span) bool) {
		for _, a := range acks {
			s := span{first: a.First, answer: a.Answers[0]}
			for i, answer := range a.Answers {
				if answer != s.answer {
					if s.last = a.First + int64(i) - 1; !yield(s) {
						return
					}
					s = span{first: s.last + 1, answer: answer}
				}
			}
			if s.last = a.Last; !yield(s) {
				return
			}
		}
	}
}

// Acknowledge applies all of acks, which have passed CheckAcks, or none. Offsets below the start, and those
// that retention has taken, are finished already and need no holder.
func (q *Queue) Acknowledge(now Now, member string, acks []Ack) (Ticket, error) {
	for s := range spans(acks) {
		if err := q.check(member, s); err != nil {
			return Ticket{}, err
		}
	}
	var t Ticket
	for s := range spans(acks) {
		runs := q.within(s.first, s.last)
		for i := range runs {
			r := &runs[i]
			if r.state == recordschema.Acquired {
				q.answer(now, r, s.answer)
			}
			t.write, t.letter = max(t.write, r.write), max(t.letter, r.letter)
		}
	}
	q.merge()
	return t, nil
}

func (q *Queue) check(member string, s span) error {
	switch {
	case s.last >= q.end && len(q.runs) > 0:
		return kerrors.New(kerrors.InvalidRequest, "offset %d was not delivered by this leader", s.last)
	case s.last >= q.end:
		return kerrors.New(kerrors.InvalidRecordState, "offset %d was not delivered by this leader", s.last)
	case s.answer == Renew && !q.Config.MayRenew:
		return kerrors.New(kerrors.InvalidRecordState, "the group does not allow renewing locks (share.renew.acknowledge.enable)")
	}
	for i := q.find(s.first); i < len(q.runs) && q.runs[i].first <= s.last; i++ {
		r := &q.runs[i]
		if r.reason != sharereport.LossExpired && (r.holder == nil || r.holder.Member != member) {
			return kerrors.New(kerrors.InvalidRecordState, "this member does not hold offset %d; its lock may have expired", max(r.first, s.first))
		}
	}
	return nil
}

func (q *Queue) answer(now Now, r *run, answer int8) {
	switch answer {
	case Gap:
		q.finish(r, recordschema.Archived)
	case Accept:
		q.finish(r, recordschema.Acknowledged)
	case Release:
		q.release(now, r, q.backoffMs(r.deliveries))
	case Reject:
		q.giveUp(now, r, sharereport.LossRejected)
	case Renew:
		r.dueMs = now.TickMs + q.Config.LockMs
		r.renewals++
	}
}

func (q *Queue) finish(r *run, state recordschema.DeliveryState) {
	r.marks = marks{state: state, deliveries: r.deliveries, write: q.collect()}
	q.finishes++
}

// release ends a delivery that has not finished the records.
func (q *Queue) release(now Now, r *run, backoffMs int64) {
	if r.deliveries >= q.Config.DeliveryLimit {
		q.giveUp(now, r, sharereport.LossExhausted)
		return
	}
	r.marks = marks{state: recordschema.Available, deliveries: r.deliveries, write: q.collect()}
	if backoffMs > 0 {
		r.dueMs = now.TickMs + backoffMs
	}
}

func (q *Queue) backoffMs(deliveries int16) int64 {
	return min(min(q.Config.BackoffMs, maxBackoffMs)<<min(deliveries-1, 20), maxBackoffMs)
}

// Leave releases all that a member holds, because its session has ended. These records need no backoff:
// most were only fetched ahead.
func (q *Queue) Leave(now Now, member string) {
	for i := range q.runs {
		if r := &q.runs[i]; r.holder != nil && r.holder.Member == member {
			q.release(now, r, 0)
		}
	}
	q.merge()
}

// Tick ends the locks and the backoffs that are due.
func (q *Queue) Tick(now Now) {
	for i := range q.runs {
		switch r := &q.runs[i]; {
		case r.dueMs > now.TickMs:
		case r.state == recordschema.Acquired:
			q.release(now, r, q.backoffMs(r.deliveries))
		default:
			r.dueMs = 0
		}
	}
	q.merge()
}

// NextDeadline returns when Tick has something to do, or false if it has not.
func (q *Queue) NextDeadline() (tickMs int64, ok bool) {
	for i := range q.runs {
		if due := q.runs[i].dueMs; due != 0 && (!ok || due < tickMs) {
			tickMs, ok = due, true
		}
	}
	return tickMs, ok
}
