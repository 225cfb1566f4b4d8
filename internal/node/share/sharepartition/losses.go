package sharepartition

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// rounds numbers work of which one round is under way, while the next collects what comes meanwhile.
type rounds struct {
	begun, done int64
	wanted      bool // something waits for round begun+1
}

// collect returns the number of the next round.
func (r *rounds) collect() int64 {
	r.wanted = true
	return r.begun + 1
}

// begin reports whether the next round is due, and begins it.
func (r *rounds) begin() bool {
	if !r.wanted || r.begun > r.done {
		return false
	}
	r.begun, r.wanted = r.begun+1, false
	return true
}

// giveUp finishes records that nobody has accepted. With dead letters they stay unfinished until
// LettersDone. That state is stored only after LettersDelayed. Otherwise a crash delivers them once more.
func (q *Queue) giveUp(now Now, r *run, reason sharereport.LossReason) {
	if q.Config.DeadLetters {
		r.marks = marks{state: recordschema.Archiving, deliveries: r.deliveries, letter: q.letters.collect(), reason: reason}
		if r.letter <= q.parked.letters {
			r.write = q.collect()
		}
		return
	}
	q.lose(now, r, reason, false)
}

// lose finishes a run and counts it in the notes.
func (q *Queue) lose(now Now, r *run, reason sharereport.LossReason, lettered bool) {
	q.finish(r, recordschema.Archived)
	q.writes.notes = true
	if reason == sharereport.LossExpired {
		r.reason = reason
		q.notes.Expired += r.count()
	} else {
		q.notes.GivenUp += r.count()
	}
	loss := sharereport.Loss{First: r.first, Last: r.last, AtMs: now.WallMs, Reason: reason, Deliveries: r.deliveries, Lettered: lettered}
	losses := q.notes.Losses
	if n := len(losses) - 1; n >= 0 && losses[n].Last == r.first-1 && losses[n].Reason == reason && losses[n].Deliveries == r.deliveries && losses[n].Lettered == lettered {
		loss.First, losses = losses[n].First, losses[:n]
	} else if len(losses) == sharereport.MaxRuns {
		losses = dropOne(losses)
	}
	q.notes.Losses = append(losses, loss)
}

// dropOne removes the oldest loss that is not the newest of its kind. So many rejections cannot hide that
// a record has expired.
func dropOne(losses []sharereport.Loss) []sharereport.Loss {
	for i, old := range losses {
		if slices.ContainsFunc(losses[i+1:], func(l sharereport.Loss) bool { return l.Reason == old.Reason && l.Lettered == old.Lettered }) {
			return slices.Delete(losses, i, i+1)
		}
	}
	return losses[1:]
}

// LogStartMoved finishes all below the start of the log, and counts what was unfinished as expired.
func (q *Queue) LogStartMoved(now Now, logStart int64) {
	if logStart <= q.start {
		return
	}
	q.extend(logStart-1, marks{state: recordschema.Available})
	runs := q.within(q.start, logStart-1)
	for i := range runs {
		// A run that waits for its letter is counted when that is written, without the records.
		if r := &runs[i]; !r.finished() && r.state != recordschema.Archiving {
			q.lose(now, r, sharereport.LossExpired, false)
		}
	}
	q.merge()
}

// Letter is a range of records for the dead-letter topic.
type Letter struct {
	First, Last int64
	Deliveries  int16
	Reason      sharereport.LossReason
}

// NextLetters returns the dead letters to write now, and false if there is nothing to do. Call LettersDone
// when all of them are written.
func (q *Queue) NextLetters() ([]Letter, bool) {
	if !q.letters.begin() {
		return nil, false
	}
	var letters []Letter
	for _, r := range q.runs {
		if r.letter == q.letters.begun {
			letters = append(letters, Letter{r.first, r.last, r.deliveries, r.reason})
		}
	}
	return letters, true
}

// parked says that the records of all rounds of letters up to one are stored as archiving, with a write.
type parked struct{ letters, write int64 }

// LettersDelayed tells the queue that the letters of NextLetters cannot be written for now. If it may, it
// stores which records wait for one. That settles their rejections, so the workers can go on.
func (q *Queue) LettersDelayed() {
	if !q.Config.StoreArchiving || q.parked.letters > q.letters.begun {
		return
	}
	q.parked = parked{q.letters.begun + 1, q.collect()}
	for i := range q.runs {
		if r := &q.runs[i]; r.state == recordschema.Archiving {
			r.write = q.parked.write
		}
	}
	q.merge()
}

// LettersDone finishes the records of the last NextLetters. written is false if the group has no
// dead-letter topic any more.
func (q *Queue) LettersDone(now Now, written bool) {
	q.letters.done = q.letters.begun
	for i := range q.runs {
		if r := &q.runs[i]; r.letter == q.letters.done {
			q.lose(now, r, r.reason, written)
		}
	}
	q.collect() // tickets of this round wait for a write
	q.merge()
}
