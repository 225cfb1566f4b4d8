package sim

import (
	"maps"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
)

// outcomes is what the checks know about a queue, and no node does. It goes by records where it can, because
// an offset may get a second one after an unclean election.
type outcomes struct {
	fates map[*record]*fate
	// losses has the offsets that were ever in the stored notes, which keep only the newest.
	losses       map[int64]sharereport.LossReason
	letters      map[int64]bool
	deletedBelow int64
}

type fate struct {
	deliveredIn int32 // the highest leader epoch, or -1
	accepted    bool
	confirmed   bool  // as accepted or rejected
	confirmedIn int32 // the lowest leader epoch
	// empty is set if a leader had nothing to deliver there: a marker, an aborted record or a hole.
	empty bool
	// lost is set if a leader came without it. It may return with another unclean election.
	lost bool
	// finishedIn is the highest leader epoch in which it was accepted or empty, and notedIn the highest whose
	// leader had it in its log when it stored the notes. Both are -1 before that.
	finishedIn, notedIn int32
	// hidden is set if a leader had deleted its offset before it loaded a state that may have another record
	// finished there. The epochs of that offset are deleted too, so no leader can tell the two apart.
	hidden bool
}

// hold is a lock as its worker sees it.
type hold struct {
	member  string
	untilMs int64
}

func newOutcomes() outcomes {
	return outcomes{fates: map[*record]*fate{}, losses: map[int64]sharereport.LossReason{}, letters: map[int64]bool{}}
}

func (q *queue) fateOf(rec *record) *fate {
	if q.fates[rec] == nil {
		q.fates[rec] = &fate{deliveredIn: -1, finishedIn: -1, notedIn: -1}
	}
	return q.fates[rec]
}

// stateLost reports whether lost disks have taken committed records of the state topic. What was confirmed may
// then be delivered again, but the queues must still go on.
func (q *queue) stateLost() bool { return q.w.topics[queueStateTopic].lossEpoch > 0 }

// checkDelivery returns false if there is no record to deliver.
//
// A leader that was replaced without knowing it may deliver what its successor has confirmed: deliveries are not
// stored, so nothing can fence them.
func (q *queue) checkDelivery(e *queueEngine, member string, rec *record, in sharepartition.Acquired) bool {
	if rec == nil || rec.offset >= e.replica.core.HighWatermark() {
		q.violated("n%d delivers offsets %d to %d, which it does not have committed", e.id(), in.First, in.Last)
		return false
	}
	if h := e.holds[rec.offset]; h.untilMs > q.w.nowMs {
		q.violated("offset %d has two holders, %s and %s", rec.offset, h.member, member)
	}
	if visible, _ := e.visible(rec); !visible || in.Deliveries > q.config.DeliveryLimit {
		q.violated("offset %d is a marker, is not committed, or has too many deliveries (%d)", rec.offset, in.Deliveries)
	}
	e.holds[rec.offset] = hold{member, q.w.nowMs + lockMs}
	f := q.fateOf(rec)
	if f.confirmed && f.confirmedIn <= e.epoch && !f.lost && !q.stateLost() {
		q.violated("offset %d is delivered in epoch %d after its end was confirmed in epoch %d", rec.offset, e.epoch, f.confirmedIn)
	}
	f.deliveredIn = max(f.deliveredIn, e.epoch)
	return true
}

// checkAcknowledged makes sure that a holder is heard, and nobody else.
func (q *queue) checkAcknowledged(e *queueEngine, member string, got []delivered, err error) {
	holdsAll := true
	for _, d := range got {
		h := e.holds[d.offset]
		holdsAll = holdsAll && h.member == member && h.untilMs > q.w.nowMs
		switch {
		case err != nil:
		case h.member != member:
			if d.offset >= max(e.core.Start(), e.log.start) {
				q.violated("%s has acknowledged offset %d without holding it", member, d.offset)
			}
		case d.answer == sharepartition.Renew:
			e.holds[d.offset] = hold{member, q.w.nowMs + lockMs}
		default:
			delete(e.holds, d.offset)
			if f := q.fateOf(d.record); d.answer == sharepartition.Accept {
				f.accepted, f.finishedIn = true, max(f.finishedIn, e.epoch)
			}
		}
	}
	if holdsAll && err != nil {
		q.violated("%s holds offset %d and is refused: %v", member, got[0].offset, err)
	}
}

func (q *queue) left(e *queueEngine, member string) {
	maps.DeleteFunc(e.holds, func(_ int64, h hold) bool { return h.member == member })
}

// checkConfirmed also finds a delivery that came before the confirmation, by a leader that came after it.
func (q *queue) checkConfirmed(e *queueEngine, got []delivered) {
	for _, d := range got {
		if d.answer != sharepartition.Accept && d.answer != sharepartition.Reject {
			continue
		}
		f := q.fateOf(d.record)
		if f.deliveredIn > e.epoch && !f.lost && !q.stateLost() {
			q.violated("the deposed leader of epoch %d confirms offset %d, which was delivered in epoch %d", e.epoch, d.offset, f.deliveredIn)
		}
		if !f.confirmed || e.epoch < f.confirmedIn {
			f.confirmed, f.confirmedIn = true, e.epoch
		}
		if d.answer == sharepartition.Accept {
			q.w.result.Queues.Confirmed++
		}
	}
}

// checkProgress compares the state before and after a write. Only a rewind may take a queue back, and no late copy.
func (q *queue) checkProgress(was, is sharestate.State) {
	if !q.stateLost() && (is.StartOffset < was.StartOffset || is.StartOffset+int64(is.Finished) < was.StartOffset+int64(was.Finished)) {
		q.violated("a write takes the queue back from %d with %d finished to %d with %d", was.StartOffset, was.Finished, is.StartOffset, is.Finished)
	}
}

func (q *queue) lettered(letters []sharepartition.Letter) {
	for _, l := range letters {
		for at := l.First; at <= l.Last; at++ {
			q.letters[at] = true
		}
	}
}

// stored follows a write that was answered.
func (q *queue) stored(e *queueEngine, w sharepartition.Write) {
	if w.Replace {
		q.w.result.Queues.Rewinds++
	}
	if w.Notes != nil {
		q.checkNotes(w.Notes)
		for _, rec := range e.log.records {
			f := q.fateOf(rec)
			f.notedIn = max(f.notedIn, e.epoch)
		}
	}
}

// checkNotes makes sure that nothing is given up before its letter is written, or expires before it is deleted.
func (q *queue) checkNotes(notes *sharereport.Notes) {
	for _, l := range notes.Losses {
		for at := l.First; at <= l.Last; at++ {
			q.losses[at] = l.Reason
			if expired := l.Reason == sharereport.LossExpired; expired && at >= q.deletedBelow || !expired && q.config.DeadLetters && !q.letters[at] {
				q.violated("offset %d ends as %s, without being deleted or getting its letter", at, l.Reason)
			}
		}
	}
}

// loaded follows a load. The notes may have losses whose write was never answered. From end on, the log has
// no record that the notes can mean.
func (q *queue) loaded(e *queueEngine, notes *sharereport.Notes, end int64) {
	q.checkNotes(notes)
	if q.lossEpoch == 0 {
		return
	}
	maps.DeleteFunc(q.losses, func(offset int64, _ sharereport.LossReason) bool { return offset >= end })
	for _, rec := range q.written {
		if rec.epoch < e.epoch && !holds(e.log, rec) {
			q.fateOf(rec).lost = true
		}
	}
	q.hideBelow(e.log.start)
}

// hideBelow marks the records below a new leader's log start at whose offset another one was finished. It leaves out
// those that a leader has had since then, because that leader had to go back.
func (q *queue) hideBelow(logStart int64) {
	finishedIn := map[int64]int32{}
	for rec, f := range q.fates {
		if rec.offset < logStart && f.finishedIn >= finishedIn[rec.offset] {
			finishedIn[rec.offset] = f.finishedIn
		}
	}
	for _, rec := range q.written {
		if epoch, finished := finishedIn[rec.offset]; finished && epoch > q.fateOf(rec).notedIn {
			q.fateOf(rec).hidden = true
		}
	}
}

// checkQueues waits until the workers have got past all that is committed now, and looks for a record that was
// passed in silence.
func (w *world) checkQueues() {
	for _, q := range w.queues {
		end := int64(-1)
		w.await("the queue of "+q.name+" to be worked off", func() bool {
			l := w.leader(q.index)
			if l != nil && end < 0 {
				end = l.core.HighWatermark()
			}
			return l != nil && l.engine != nil && l.engine.core != nil && l.engine.core.Start() >= end
		})
		for offset := int64(0); offset < end && w.violation == nil && !q.stateLost(); offset++ {
			q.checkEnd(offset)
		}
	}
}

func (q *queue) checkEnd(offset int64) {
	rec := q.committed[offset]
	switch reason, noted := q.losses[offset]; {
	case reason == sharereport.LossExpired:
		q.w.result.Queues.Expired++
	case noted:
		q.w.result.Queues.GivenUp++
	case rec == nil: // deleted before the last unclean election
	default:
		if f := q.fateOf(rec); !f.accepted && !f.empty && !f.hidden {
			q.violated("offset %d of epoch %d is neither accepted, given up nor expired: %+v", offset, rec.epoch, *f)
		}
	}
}
