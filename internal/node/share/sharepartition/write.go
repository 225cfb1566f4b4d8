package sharepartition

import (
	"math"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// writes is the progress of storing the queue.
type writes struct {
	rounds
	// gate is the write that must be done before anything is delivered.
	gate int64
	// notes and replace say what the next write has beside the changed runs.
	notes, replace bool
	// start and letters are the start offset and the last round of letters in the write that is under way.
	start, letters int64
	// lettersStored is the last round of letters whose records are stored as finished.
	lettersStored int64
}

// Write is a change of the stored state.
type Write struct {
	Start int64
	// Finished counts the finished offsets from Start on.
	Finished int32
	Batches  []recordschema.StateBatch
	// Notes is nil if they have not changed.
	Notes *sharereport.Notes
	// Replace is set if this is the whole state, which may be behind the stored one (see Rewind).
	Replace bool
}

func (q *Queue) collect() int64 { return q.writes.collect() }

// NextWrite returns the write to make now, and false if there is none or one is under way. Repeat it until
// it is stored, and then call Written. If it is fenced, drop the queue.
func (q *Queue) NextWrite() (Write, bool) {
	if !q.writes.begin() {
		return Write{}, false
	}
	w := Write{Start: q.start, Replace: q.writes.replace}
	var finished int64
	for _, r := range q.runs {
		switch {
		case r.finished() && r.first == w.Start:
			w.Start = r.last + 1
			continue
		case r.finished():
			finished += r.count()
		}
		if r.write == q.writes.begun || w.Replace {
			w.Batches = append(w.Batches, recordschema.StateBatch{First: r.first, Last: r.last, State: r.state, Deliveries: r.deliveries})
		}
	}
	w.Finished = int32(min(finished, math.MaxInt32))
	if q.writes.notes {
		q.notes.Serial++
		q.notes.LeaderEpoch = q.leaderEpoch
		w.Notes = q.copyNotes()
	}
	q.writes.notes, q.writes.replace, q.writes.start, q.writes.letters = false, false, w.Start, q.letters.done
	return w, true
}

func (q *Queue) copyNotes() *sharereport.Notes {
	notes := q.notes
	notes.Losses = slices.Clone(notes.Losses)
	return &notes
}

// Written tells the queue that the last write is stored.
func (q *Queue) Written() {
	q.writes.done, q.writes.lettersStored = q.writes.begun, q.writes.letters
	q.runs, q.start = slices.Delete(q.runs, 0, q.split(q.writes.start)), q.writes.start
	for i := range q.runs {
		if r := &q.runs[i]; r.write == q.writes.done {
			r.write = 0
		}
	}
	q.merge()
}

// Settled reports whether an acknowledgement is stored.
func (q *Queue) Settled(t Ticket) bool {
	return t.write <= q.writes.done && (t.letter <= q.writes.lettersStored || t.letter <= q.parked.letters && q.parked.write <= q.writes.done)
}

// Idle reports whether the stored state has all that the queue knows, so that it may be dropped.
func (q *Queue) Idle() bool {
	_, timed := q.NextDeadline()
	return !timed && !q.writes.wanted && q.writes.begun == q.writes.done && !q.letters.wanted && q.letters.begun == q.letters.done
}
